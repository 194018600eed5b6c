using System.Globalization;
using Membership.Corosync.Ipc;
using Membership.V1;

namespace Membership.Corosync.Cluster;

/// <summary>A ring as corosync's clients know it.</summary>
internal sealed record CorosyncRing(uint Representative, ulong Sequence, IReadOnlyList<uint> Members)
{
    public static CorosyncRing From(View view) => new(
        uint.Parse(view.Id.AsSpan(0, view.Id.IndexOf('.')), CultureInfo.InvariantCulture),
        view.Number,
        [.. view.Members.Select(static member => member.Node)]);

    /// <summary>Appends the ring id and the number of members, as all notifications about a ring have them.</summary>
    public IpcMessage AppendTo(IpcMessage message) => message.Field(Representative).Field(Sequence).Field(Members.Count);
}

/// <summary>The membership and quorum state that the bridge reports to its clients.</summary>
/// <param name="Joined">The nodes that joined since the previous report.</param>
/// <param name="Left">The nodes that left since the previous report. A node that left and returned is in both lists.</param>
/// <param name="Known">The nodes that have been members since the bridge started. votequorum knows no others.</param>
internal sealed record ReportedView(
    CorosyncRing Ring, Quorum Quorum, IReadOnlyList<uint> Joined, IReadOnlyList<uint> Left, IReadOnlyList<uint> Known)
{
    public const string WaitingFlag = "waiting-for-all";

    /// <summary>The state before the first report. No client can connect until then.</summary>
    public static ReportedView None { get; } = new(new CorosyncRing(0, 0, []), new Quorum(), [], [], []);

    /// <summary>Quorum waits for absent nodes, because of wait_for_all or at the first start of the cluster.</summary>
    public bool IsWaitingForAll => !Quorum.Quorate && Quorum.Flags.Any(static flag => flag is WaitingFlag or "no-record");

    public bool HasOtherRingThan(ReportedView previous) => Ring.Sequence != previous.Ring.Sequence;

    /// <summary>Returns true if clients that track quorum must be notified.</summary>
    public bool DiffersFrom(ReportedView previous) => HasOtherRingThan(previous) || Quorum.Quorate != previous.Quorum.Quorate;
}
