using System.Net;
using System.Net.Sockets;
using Membership.Corosync.Hosting;
using Membership.KeeperContract;
using Membership.V1;

namespace Membership.Corosync.Cfg;

/// <summary>Finds the changes to corosync.conf that a reload was meant to apply, but that only <c>mbr</c> can make.</summary>
/// <param name="getCluster">Returns the nodes of the active configuration.</param>
internal sealed class ReloadCheck(string path, Func<IReadOnlyList<ConfiguredNode>> getCluster, TimeProvider time)
{
    private static readonly TimeSpan ResolveTimeout = TimeSpan.FromSeconds(2);

    private NodeListComparison? _pending;

    /// <summary>Raised when <see cref="Accepted"/> or <see cref="Unapplied"/> may have changed.</summary>
    public event Action? Changed;

    /// <summary>The file as of the bridge's start, or of the last reload whose changes the cluster has. Null if there was none.</summary>
    public CorosyncConf? Accepted { get; private set; } = Read(path);

    /// <summary>The changes for which the last reload has failed, and that the cluster still lacks.</summary>
    public IReadOnlyList<NodeListChange> Unapplied { get; private set; } = [];

    /// <summary>Reads the file again. Returns false if it has changes that the cluster lacks.</summary>
    public async Task<bool> TryAcceptAsync()
    {
        var file = Read(path) ?? Accepted;
        if (file is null) return true;
        var names = file.Nodes.SelectMany(static node => node.Links).Where(static link => !IPAddress.TryParse(link, out _)).Distinct();
        var resolved = await Task.WhenAll(names.Select(async name => KeyValuePair.Create(name, await ResolveAsync(name))));
        _pending = new NodeListComparison(Accepted ?? new CorosyncConf(0, []), file, resolved.ToDictionary());
        OnClusterChanged();
        return Unapplied.Count == 0;
    }

    /// <summary>Accepts the file of a failed reload once the cluster has its changes.</summary>
    public void OnClusterChanged()
    {
        if (_pending is not { } comparison) return;
        Unapplied = [.. comparison.ListUnapplied(getCluster())];
        if (Unapplied.Count == 0) (Accepted, _pending) = (comparison.After, null);
        Changed?.Invoke();
    }

    private static CorosyncConf? Read(string file)
    {
        try
        {
            return File.Exists(file) ? CorosyncConf.Parse(File.ReadLines(file)) : null;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            BridgeLog.Write($"cannot read {file}, so its changes go unnoticed: {failure.Message}");
            return null;
        }
    }

    private async Task<IPAddress[]> ResolveAsync(string name)
    {
        try
        {
            return await Dns.GetHostAddressesAsync(name).WaitAsync(ResolveTimeout, time);
        }
        catch (Exception failure) when (failure is SocketException or TimeoutException or ArgumentException)
        {
            BridgeLog.Write($"cannot resolve {name} from {path}: {failure.Message}");
            return [];
        }
    }
}
