using Membership.Links;
using Membership.Quorum;

namespace Membership.Distribution;

/// <summary>The outcomes of an apply.</summary>
public enum ApplyOutcome
{
    /// <summary>The bundle is the desired version, and the nodes install it.</summary>
    Committed,

    /// <summary>The bundle will never be committed.</summary>
    Refused,

    /// <summary>The bundle will never be committed, because another one has its version or is being applied on this node.</summary>
    Conflict,

    /// <summary>The commit was interrupted. The bundle may have been committed, or may be committed later.</summary>
    Unknown,

    /// <summary>The dry run has found no reason to refuse the bundle.</summary>
    Checked,
}

/// <summary>The result of <see cref="ConfigurationDistributor.Apply"/>, or of a change of keys.</summary>
/// <param name="Digest">See <see cref="DistributionMessage.Digest"/>.</param>
/// <param name="Outcome">The outcome.</param>
/// <param name="Reason">Explains any outcome other than a commit.</param>
public sealed record ApplyResult(string Digest, ApplyOutcome Outcome, NodeText Reason)
{
    /// <summary>The findings of the members that have reported any.</summary>
    public IReadOnlyDictionary<NodeId, BundleFindings> Findings { get; init; } = new SortedDictionary<NodeId, BundleFindings>();
}
