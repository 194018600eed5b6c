using Membership.V1;

namespace Membership.Corosync.Cluster;

/// <summary>Lists the lost nodes that a quorate view must wait for if sbd runs without a disk.</summary>
/// <remarks>
/// With such fencing, Pacemaker only waits: it assumes that a lost node has noticed its isolation when the others did, and is reset by its
/// watchdog. A daemon that stalls while it is isolated starts its timeouts again, which corosync does not. It then notices up to link_down
/// later than corosync would, and link_down/8 later still among more than three nodes. The token timeout is longer than both together.
/// </remarks>
/// <param name="readSettings">Returns the lines of sbd's configuration.</param>
internal sealed class SbdWait(Func<IEnumerable<string>> readSettings, TimeProvider time)
{
    private const string DeviceKey = "SBD_DEVICE=";

    private static readonly string[] SettingsFiles = ["/etc/default/sbd", "/etc/sysconfig/sbd"];

    private readonly Dictionary<uint, long> _lostAt = [];
    private List<uint> _members = [];
    private bool _isDiskless;

    public static IEnumerable<string> ReadInstalledSettings() => SettingsFiles.Where(File.Exists).SelectMany(File.ReadLines);

    /// <summary>Recognizes sbd among the clients. The result outlasts the connection, because sbd restarts its helpers.</summary>
    public void OnClient(string name)
    {
        if (!name.StartsWith("sbd (", StringComparison.Ordinal)) return;
        var device = readSettings().Select(static line => line.Trim())
            .LastOrDefault(static line => line.StartsWith(DeviceKey, StringComparison.Ordinal));
        _isDiskless = device?.Contains('/', StringComparison.Ordinal) != true;
    }

    public void Observe(View view)
    {
        List<uint> members = [.. view.Members.Select(static member => member.Node)];
        foreach (var node in _members) _lostAt[node] = time.GetTimestamp();
        foreach (var node in members) _lostAt.Remove(node);
        _members = members;
    }

    /// <summary>Returns the absent nodes that were lost less than the token timeout ago.</summary>
    public IReadOnlyList<uint> ListAwaited(TimeSpan token) =>
        _isDiskless ? [.. _lostAt.Where(lost => time.GetElapsedTime(lost.Value) < token).Select(static lost => lost.Key)] : [];
}
