using Membership.KeeperContract;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Plays the daemon's role on a keeper connection: sends commands and records every event from the keeper.</summary>
internal sealed class TestDaemon : IAsyncDisposable
{
    private static readonly TimeSpan Deadline = TimeSpan.FromSeconds(20);

    private readonly List<KeeperEvent> _told = [];
    private readonly Task _reading;

    public TestDaemon(KeeperConnection link)
    {
        Link = link;
        _reading = ReadAsync();
    }

    public KeeperConnection Link { get; }

    /// <summary>Whether the keeper has closed the connection.</summary>
    public bool IsLost => _reading.IsCompleted;

    public IReadOnlyList<KeeperEvent> Told
    {
        get
        {
            lock (_told) return [.. _told];
        }
    }

    /// <summary>Starts a shell script as a resource of type <c>process</c>.</summary>
    public Task StartScriptAsync(string name, ulong hold, string script, string more = "", int stopTimeoutMs = 10_000) =>
        StartAsync(name, hold, $$"""{"command":["/bin/sh","-c",{{System.Text.Json.JsonSerializer.Serialize(script)}}]{{more}}}""", stopTimeoutMs);

    public async Task StartAsync(string name, ulong hold, string settings, int stopTimeoutMs = 10_000, string type = "process") =>
        Assert.True(await Link.SendAsync(new KeeperCommand.Start(name, hold, type, settings, stopTimeoutMs), CancellationToken.None));

    /// <summary>Starts a virtual IP, such as 10.0.0.100/24, as the resource web-ip.</summary>
    /// <param name="card">The network interface, or null to let the keeper choose it.</param>
    public Task StartAddressAsync(ulong hold, string address, string? card = null) =>
        StartAsync("web-ip", hold, $$"""{"address":"{{address}}"{{(card is null ? "" : $",\"interface\":\"{card}\"")}}}""", type: "ip");

    /// <summary>Starts a simulated disk resource from the script <see cref="WatchdogFile.Disk"/>.</summary>
    /// <param name="isExclusive">Whether the resource is exclusive, or null to omit the field as an older daemon does.</param>
    public async Task StartDiskAsync(string script, bool? isExclusive) =>
        Assert.True(await Link.SendAsync(new KeeperCommand.Start("disk", 1, "script", $$"""{"script":"{{script}}","arguments":["x"]}""", 500, Exclusive: isExclusive), CancellationToken.None));

    /// <summary>Configures the node's watchdog device and returns the first watchdog status that the keeper reports.</summary>
    public async Task<KeeperEvent.WatchdogStatus> GuardAsync(string device, bool isTrusted = false)
    {
        Assert.True(await Link.SendAsync(new KeeperCommand.ConfigureWatchdog(device, isTrusted), CancellationToken.None));
        return await SeeAsync<KeeperEvent.WatchdogStatus>();
    }

    public async Task StopAsync(string name, ulong hold, long? stopTimeoutMs = null) => Assert.True(await Link.SendAsync(new KeeperCommand.Stop(name, hold, stopTimeoutMs), CancellationToken.None));

    /// <summary>Requests a scan and returns the names of the targets that are running although the keeper did not start them.</summary>
    public async Task<IReadOnlyList<string>> LookAsync(ulong number, params KeeperCommand.AddScanTarget[] sought)
    {
        foreach (var each in sought) Assert.True(await Link.SendAsync(each, CancellationToken.None));
        Assert.True(await Link.SendAsync(new KeeperCommand.Scan(number), CancellationToken.None));
        return (await SeeAsync<KeeperEvent.ScanResult>(seen => seen.Number == number)).Names;
    }

    public Task<KeeperEvent.Running> RunsAsync(ulong hold) => SeeAsync<KeeperEvent.Running>(told => told.Hold == hold);

    public Task<KeeperEvent.Stopped> StoppedAsync(ulong hold) => SeeAsync<KeeperEvent.Stopped>(told => told.Hold == hold);

    /// <summary>Waits for the first event of the given type that satisfies the condition.</summary>
    public async Task<T> SeeAsync<T>(Func<T, bool>? condition = null)
        where T : KeeperEvent
    {
        T? Find() => Told.OfType<T>().FirstOrDefault(told => condition?.Invoke(told) ?? true);
        await Eventually.HoldsAsync($"the keeper send {typeof(T).Name}", Deadline, () => Find() is not null, () => string.Join("; ", Told));
        return Find()!;   // not null, because the wait succeeded
    }

    public async ValueTask DisposeAsync()
    {
        await Link.DisposeAsync();
        await _reading;
    }

    private async Task ReadAsync()
    {
        await foreach (var told in Link.ReadAsync(CancellationToken.None))
        {
            lock (_told) _told.Add(told);
        }
    }
}
