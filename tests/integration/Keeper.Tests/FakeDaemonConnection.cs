using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using Membership.KeeperContract;
using Membership.Namespaces;
using Membership.Text;

namespace Membership.Keeper.Tests;

/// <summary>Plays the daemon's role on a keeper connection: sends commands and records every event from the keeper.</summary>
internal sealed class FakeDaemonConnection : IAsyncDisposable
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);
    private static readonly JsonSerializerOptions Unescaped = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    private readonly List<KeeperEvent> _events = [];
    private readonly StringBuilder _markedEvents = new();
    private readonly Task _reading;

    public FakeDaemonConnection(KeeperConnection connection)
    {
        Connection = connection;
        _reading = ReadAsync();
    }

    public KeeperConnection Connection { get; }

    /// <summary>Whether the keeper has closed the connection.</summary>
    public bool IsDisconnected => _reading.IsCompleted;

    /// <summary>All events as JSON, with the marks around their confidential text.</summary>
    public string MarkedEvents
    {
        get
        {
            lock (_events) return _markedEvents.ToString();
        }
    }

    /// <summary>The events with their texts as an operator sees them.</summary>
    public IReadOnlyList<KeeperEvent> Events
    {
        get
        {
            lock (_events) return [.. _events];
        }
    }

    /// <summary>Starts a shell script as a resource of type <c>process</c>.</summary>
    public Task StartShellProcessAsync(string name, ulong hold, string script, string extraSettings = "", int stopTimeoutMs = 10_000) =>
        StartResourceAsync(
            name, hold, $$"""{"command":["/bin/sh","-c",{{JsonSerializer.Serialize(script)}}]{{extraSettings}}}""",
            stopTimeoutMs);

    public async Task StartResourceAsync(string name, ulong hold, string settings, int stopTimeoutMs = 10_000, string type = "process") =>
        Assert.True(await Connection.SendAsync(new KeeperCommand.Start(name, hold, type, settings, stopTimeoutMs), CancellationToken.None));

    /// <summary>Starts a virtual IP, such as 10.0.0.100/24, as the resource web-ip.</summary>
    /// <param name="interfaceName">The network interface, or null to let the keeper choose it.</param>
    public Task StartVirtualIpAsync(ulong hold, string address, string? interfaceName = null) =>
        StartResourceAsync(
            "web-ip", hold, $$"""{"address":"{{address}}"{{(interfaceName is null ? "" : $",\"interface\":\"{interfaceName}\"")}}}""",
            type: "ip");

    /// <summary>Starts a simulated disk resource from the script <see cref="FakeWatchdogDevice.DiskScript"/>.</summary>
    /// <param name="isExclusive">Whether the resource is exclusive, or null to omit the field.</param>
    public async Task StartDiskResourceAsync(string script, bool? isExclusive) =>
        Assert.True(await Connection.SendAsync(
            new KeeperCommand.Start("disk", 1, "script", $$"""{"script":"{{script}}","arguments":["x"]}""", 500, Exclusive: isExclusive),
            CancellationToken.None));

    /// <summary>Configures the node's watchdog device and returns the first watchdog status that the keeper reports.</summary>
    public async Task<KeeperEvent.WatchdogStatus> ConfigureWatchdogAsync(string device, bool isTrusted = false)
    {
        Assert.True(await Connection.SendAsync(new KeeperCommand.ConfigureWatchdog(device, isTrusted), CancellationToken.None));
        return await WaitForEventAsync<KeeperEvent.WatchdogStatus>();
    }

    public async Task StopResourceAsync(string name, ulong hold, long? stopTimeoutMs = null) =>
        Assert.True(await Connection.SendAsync(new KeeperCommand.Stop(name, hold, stopTimeoutMs), CancellationToken.None));

    /// <summary>Requests a scan and returns the names of the targets that are running although the keeper did not start them.</summary>
    public async Task<IReadOnlyList<string>> ScanUnmanagedResourcesAsync(ulong number, params KeeperCommand.AddScanTarget[] targets) =>
        (await ScanAsync(number, targets)).Names;

    public async Task<KeeperEvent.ScanResult> ScanAsync(ulong number, params KeeperCommand.AddScanTarget[] targets)
    {
        await RequestScanAsync(number, targets);
        return await WaitForScanAsync(number);
    }

    public async Task RequestScanAsync(ulong number, params KeeperCommand.AddScanTarget[] targets)
    {
        foreach (var target in targets) Assert.True(await Connection.SendAsync(target, CancellationToken.None));
        Assert.True(await Connection.SendAsync(new KeeperCommand.Scan(number), CancellationToken.None));
    }

    public Task<KeeperEvent.ScanResult> WaitForScanAsync(ulong number) =>
        WaitForEventAsync<KeeperEvent.ScanResult>(result => result.Number == number);

    public async Task WatchReadinessAsync(params KeeperCommand.AddReadinessTarget[] targets)
    {
        foreach (var command in targets.Append<KeeperCommand>(new KeeperCommand.WatchReadiness()))
            Assert.True(await Connection.SendAsync(command, CancellationToken.None));
    }

    public Task<KeeperEvent.Readiness> WaitForReadinessAsync(NotReadyResource[] expected) =>
        WaitForEventAsync<KeeperEvent.Readiness>(report => report.NotReady.SequenceEqual(expected));

    /// <summary>Asks for a run's output. As in the daemon, a connection serves only one such request.</summary>
    public async Task<KeeperEvent.Output> ReadOutputAsync(string name, bool failed)
    {
        Assert.True(await Connection.SendAsync(new KeeperCommand.ReadOutput(name, failed), default));
        return await WaitForEventAsync<KeeperEvent.Output>();
    }

    public Task<KeeperEvent.Running> WaitForRunningAsync(ulong hold) =>
        WaitForEventAsync<KeeperEvent.Running>(keeperEvent => keeperEvent.StartNumber == hold);

    public Task<KeeperEvent.Stopped> WaitForStoppedAsync(ulong hold) =>
        WaitForEventAsync<KeeperEvent.Stopped>(keeperEvent => keeperEvent.StartNumber == hold);

    /// <summary>Waits for the first event of the given type that satisfies the condition.</summary>
    public async Task<T> WaitForEventAsync<T>(Func<T, bool>? condition = null)
        where T : KeeperEvent
    {
        T? Find() => Events.OfType<T>().FirstOrDefault(keeperEvent => condition?.Invoke(keeperEvent) ?? true);
        await Eventually.HoldsAsync(
            $"the keeper send {typeof(T).Name}", WaitTimeout, () => Find() is not null, () => string.Join("; ", Events));
        return Find()!;   // not null, because the wait succeeded
    }

    public async ValueTask DisposeAsync()
    {
        await Connection.DisposeAsync();
        await _reading;
    }

    private async Task ReadAsync()
    {
        await foreach (var keeperEvent in Connection.ReadAsync(CancellationToken.None))
        {
            var line = JsonElement.Parse(KeeperJson.SerializeLine(keeperEvent));
            var marked = JsonSerializer.Serialize(line, Unescaped);
            Assert.True(KeeperJson.TryRead(Encoding.UTF8.GetBytes(ConfidentialText.Reveal(marked)), out KeeperEvent? revealed, out _));
            lock (_events)
            {
                _events.Add(marked.Contains(ConfidentialText.Begin, StringComparison.Ordinal) ? revealed : keeperEvent);
                _markedEvents.AppendLine(marked);
            }
        }
    }
}
