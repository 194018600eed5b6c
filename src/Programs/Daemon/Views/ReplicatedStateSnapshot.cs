using Membership.Checkpoints;
using Membership.Client.Replicas;
using Membership.Node;

namespace Membership.Daemon.Views;

/// <summary>An application's replicated state that has connected replicas, as this node sees it.</summary>
/// <param name="Labels">The labels of the members of its group.</param>
internal sealed record ReplicatedStateSnapshot(CheckpointEntry Checkpoint, IReadOnlyList<string?> Labels)
{
    /// <summary>Call only on the ring thread.</summary>
    public static IReadOnlyList<ReplicatedStateSnapshot> CaptureAll(MembershipNode node) =>
    [
        .. from entry in node.Checkpoints.LocalEntries
           where ReplicaNames.IsReserved(entry.Name)
           let members = node.Groups.MembersOf(entry.Name)
           where members.Count > 0
           select new ReplicatedStateSnapshot(entry, [.. members.Select(member => node.Groups.FindClient(member)?.Label)]),
    ];
}
