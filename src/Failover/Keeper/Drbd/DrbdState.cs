using System.Globalization;

namespace Membership.Keeper.Drbd;

/// <summary>The state of a DRBD resource, from <c>drbdsetup events2 --now --statistics</c>. The words are DRBD's.</summary>
/// <param name="Role">Null if the resource is not up.</param>
/// <param name="Connection">StandAlone also if DRBD lists no connection.</param>
/// <param name="Disks">The state of each volume's disk.</param>
/// <param name="PeerDisks">The state of each volume's disk on the peer.</param>
/// <param name="Replication">The state of each volume's replication.</param>
internal sealed record DrbdState(
    string? Role, string Connection, string? PeerRole, List<string> Disks, List<string> PeerDisks, List<string> Replication, ulong SizeKib,
    ulong OutOfSyncKib)
{
    private const string UpToDate = "UpToDate";

    /// <summary>Writes are suspended until the fence-peer handler has answered.</summary>
    public bool IsFrozen { get; private init; }

    public bool IsPrimary => Role == "Primary";

    public bool IsConnected => Connection == "Connected";

    public bool IsStandAlone => Connection == "StandAlone";

    public bool IsUpToDate => Disks.Count > 0 && Disks.TrueForAll(static disk => disk == UpToDate);

    public bool HasFailedDisk => Disks.Count == 0 || Disks.Exists(static disk => disk is "Diskless" or "Failed" or "Detaching");

    public bool IsSyncTarget =>
        Replication.Exists(static state => state is "SyncTarget" or "PausedSyncT" or "WFBitMapT" or "WFSyncUUID" or "StartingSyncT");

    /// <summary>The peer has every write, and each further one completes only when the peer has it.</summary>
    public bool IsPeerInSync =>
        IsConnected && PeerDisks.Count > 0 && PeerDisks.TrueForAll(static disk => disk == UpToDate)
        && Replication.TrueForAll(static state => state is "Established" or "VerifyS" or "VerifyT");

    public static DrbdState Parse(string output)
    {
        var objects = output.Split('\n')
            .Select(static line => line.Split(' ', StringSplitOptions.RemoveEmptyEntries))
            .Where(static words => words is ["exists", _, _, ..])
            .ToLookup(static words => words[1]);
        return new DrbdState(
            Get("resource", "role").FirstOrDefault(), Get("connection", "connection").FirstOrDefault() ?? "StandAlone",
            Get("connection", "role").FirstOrDefault(), Get("device", "disk"), Get("peer-device", "peer-disk"),
            Get("peer-device", "replication"),
            Sum("device", "size"), Sum("peer-device", "out-of-sync"))
        {
            IsFrozen = Get("resource", "suspended").Exists(static causes => causes.Split(',').Contains("fencing")),
        };

        List<string> Get(string kind, string field) =>
        [
            .. from word in objects[kind].SelectMany(static words => words)
               where word.StartsWith($"{field}:", StringComparison.Ordinal)
               select word[(field.Length + 1)..],
        ];

        ulong Sum(string kind, string field) =>
            Get(kind, field).Aggregate(
                0UL, static (sum, text) => sum + (ulong.TryParse(text, CultureInfo.InvariantCulture, out var value) ? value : 0));
    }
}
