using Membership.Distribution;
using Membership.Links;
using Membership.Node;
using Membership.Quorum;

namespace Membership.Daemon.Views;

/// <summary>A copy of the state of <see cref="ConfigurationDistributor"/> for use off the ring thread.</summary>
internal sealed record DistributionSnapshot(
    DesiredVersion Desired, IReadOnlyDictionary<NodeId, DistributionMessage.Progress> Members, bool IsBundleMissing)
{
    /// <summary>Returns null if no version was ever applied. Call only on the ring thread.</summary>
    public static DistributionSnapshot? Capture(MembershipNode node) => node.Distribution is { Desired: { } desired } state
        ? new DistributionSnapshot(desired, state.Members.ToDictionary(), state.IsBundleMissing)
        : null;

    /// <summary>Returns the reason why a member cannot install the desired version, or an empty string.</summary>
    public string GetError(NodeId node) => Members.GetValueOrDefault(node) switch
    {
        null => "",
        _ when IsBundleMissing => "no running node has the files of that version.",
        var progress => progress.Error,
    };
}
