using Membership.EndToEnd.Databases;
using Membership.EndToEnd.Diagnosis;
using Membership.Namespaces;

namespace Membership.EndToEnd.Generative;

/// <summary>Three hosts with a shared disk and a switched power strip, and two hosts for the observer.</summary>
/// <remarks>The test and the cluster's fencing both switch the power, so those methods are thread-safe.</remarks>
internal sealed class ServiceHosts : IPoweredHosts, IAsyncDisposable
{
    public const string Client = "client", Prober = "prober", PowerStrip = "10.98.9.1";

    private readonly string _shared = Directory.CreateTempSubdirectory("membership-shared.").FullName;
    private readonly SemaphoreSlim _power = new(1);
    private readonly HashSet<string> _running = [], _frozen = [], _switchedOff = [];
    private readonly FakeFenceDevices _fenceDevices;

    public ServiceHosts(Action<string> output)
    {
        Hosts = new DocumentationTestHosts([.. Names, Client, Prober], output, packageSets: ["databases", "web"]);
        var image = Path.Join(_shared, "disk.img");
        LoopDevice.CreateImage(image, "files");
        Disks = Names.ToDictionary(static name => name, _ => new LoopDevice(image));
        var outlets = Names.ToDictionary(static name => name, name => new[] { new Outlet(PowerStrip, Hosts.GetHostNumber(name)) });
        _fenceDevices = new FakeFenceDevices(this, outlets, "fence_apc", "apc.secret");
    }

    /// <summary>Raised with the host's name when the cluster cuts its power.</summary>
    public event Action<string>? Fenced;

    public IReadOnlyList<string> Names { get; } = ["n1", "n2", "n3"];

    public DocumentationTestHosts Hosts { get; }

    /// <summary>Each host's path to the shared disk.</summary>
    public IReadOnlyDictionary<string, LoopDevice> Disks { get; }

    /// <summary>The directory in which the services leave evidence.</summary>
    public string Evidence => field ??= CreateSharedDirectory("evidence");

    public string CreateSharedDirectory(string name) => Directory.CreateDirectory(Path.Join(_shared, name)).FullName;

    public void WriteFile(string hostName, string path, string text, UnixFileMode mode) =>
        Hosts.WriteFile(hostName, path.Replace("/usr/sbin/", "/usr/local/sbin/", StringComparison.Ordinal), text, mode);

    /// <summary>Prepares a host whose daemon the setup of the cluster will start.</summary>
    public async Task PrepareAsync(string host)
    {
        await Hosts.RunAsync(host, $"{PostgresCluster.BootScript}; ln -s {Disks[host].Path} /run/shared-disk");
        _running.Add(host);
    }

    /// <summary>Starts the clients that take turns with those of the other hosts at two locks.</summary>
    public Task StartLockClientsAsync(string host) => Hosts.RunAsync(host, $$"""
        for lock in ordinary 'long --lease 20s'; do
            setsid bash -c "while sleep 0.5; do mbr lock run $lock -- {{ServiceCluster.Programs}}/holder.py {{Evidence}}; done" \
                >>/var/log/locks 2>&1 </dev/null &
        done
        """);

    /// <summary>Ends a host's processes at once, although its outlet stays on.</summary>
    public Task CrashAsync(string host) => SwitchAsync(() => Stop(host));

    /// <summary>Boots a host after a crash, unless the cluster has switched it off or has already booted it.</summary>
    public Task RebootAsync(string host) => SwitchAsync(async () =>
    {
        if (!_switchedOff.Contains(host)) await StartAsync(host);
    });

    /// <summary>Suspends or resumes a host's processes. A host that has been fenced meanwhile is not affected.</summary>
    public Task SetFrozenAsync(string host, bool isFrozen) => SwitchAsync(() =>
    {
        if (isFrozen ? _running.Contains(host) && _frozen.Add(host) : _frozen.Remove(host)) Hosts.SetFrozen(host, isFrozen);
    });

    Task IPoweredHosts.PowerOffAsync(string hostName) => SwitchAsync(() =>
    {
        Fenced?.Invoke(hostName);
        _switchedOff.Add(hostName);
        Stop(hostName);
    });

    Task IPoweredHosts.BootAsync(string hostName) => SwitchAsync(async () =>
    {
        _switchedOff.Remove(hostName);
        await StartAsync(hostName);
    });

    /// <summary>Drops the IP packets that match any of these nftables expressions at the switch. The hosts keep their carrier.</summary>
    public void Drop(params IEnumerable<string> matches) => RunNftOnSwitch(
        "add table bridge faults; add chain bridge faults cut { type filter hook forward priority 0; }; "
        + string.Join("; ", matches.Select(static match => $"add rule bridge faults cut ether type ip {match} drop")));

    public void StopDropping() => RunNftOnSwitch("delete table bridge faults");

    /// <summary>Returns the name of a host's port on the switch.</summary>
    public string GetPort(string host) => $"v{Hosts.GetHostNumber(host)}l0";

    public async ValueTask DisposeAsync()
    {
        try
        {
            await _fenceDevices.DisposeAsync();
        }
        finally
        {
            foreach (var disk in Disks.Values) disk.Dispose();
            _power.Dispose();
            Hosts.Dispose();
            Directory.Delete(_shared, recursive: true);
        }
    }

    private void Stop(string host)
    {
        _frozen.Remove(host);
        if (_running.Remove(host)) Hosts.PowerOff(host);
    }

    private async Task StartAsync(string host)
    {
        if (_running.Contains(host)) return;
        await PrepareAsync(host);
        await Hosts.PowerOnAsync(host);
        await StartLockClientsAsync(host);
    }

    private Task SwitchAsync(Action change) => SwitchAsync(() => Task.Run(change));

    private async Task SwitchAsync(Func<Task> change)
    {
        await _power.WaitAsync();
        try
        {
            await change();
        }
        finally
        {
            _power.Release();
        }
    }

    private void RunNftOnSwitch(string commands) =>
        ExternalCommand.Run("ip", "netns", "exec", Hosts.Network.BridgeNamespace, "nft", commands);
}
