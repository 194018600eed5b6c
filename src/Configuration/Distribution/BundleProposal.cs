using Membership.Links;
using Membership.Quorum;

namespace Membership.Distribution;

/// <summary>An operator's request to commit a bundle as the next version, or only to check it.</summary>
public sealed record BundleProposal(DesiredVersion Version, Bundle Bundle)
{
    /// <summary>The operator has agreed to replace files that were edited by hand.</summary>
    public bool MayOverwrite { get; init; }

    /// <summary>The members only check the bundle.</summary>
    public bool IsDryRun { get; init; }

    /// <summary>Returns why the findings of all members forbid the commit, or null. Must be a pure function.</summary>
    public Func<IReadOnlyDictionary<NodeId, BundleFindings>, NodeText?>? FindObjection { get; init; }

    internal TransferPurpose Purpose => (IsDryRun, MayOverwrite) switch
    {
        (false, false) => TransferPurpose.Stage,
        (false, true) => TransferPurpose.StageAndOverwrite,
        (true, false) => TransferPurpose.Check,
        (true, true) => TransferPurpose.CheckAndOverwrite,
    };
}
