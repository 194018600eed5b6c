using Membership.Links;
using Membership.Quorum;

namespace Membership.Distribution;

/// <summary>
/// File operations that the host performs off the ring thread. The host passes each task back to
/// <see cref="ConfigurationDistributor.OnTaskDone"/> with its result.
/// </summary>
public abstract record DistributionTask
{
    private DistributionTask()
    {
    }

    /// <summary>Checks that this node could install and load a proposed bundle, and stores the bundle durably.</summary>
    /// <param name="Bundle">The proposed bundle.</param>
    /// <param name="Sender">The node on which the operator applies the bundle.</param>
    /// <param name="MayOverwrite">True if the operator agreed to replace files that were edited by hand.</param>
    public sealed record Stage(Bundle Bundle, NodeId Sender, bool MayOverwrite) : DistributionTask
    {
        /// <summary>The bundle is only checked, and not stored.</summary>
        public bool IsDryRun { get; init; }
    }

    /// <summary>Reads a stored bundle. The result has no bundle if it is missing or unreadable.</summary>
    public sealed record Load(string Digest) : DistributionTask;

    /// <summary>
    /// Stores and installs a committed version unless it is installed already, and then reloads the file if it has changed.
    /// </summary>
    public sealed record Install(DesiredVersion Version, Bundle Bundle) : DistributionTask;

    /// <summary>Carries out a phase of a key rotation, first on disk and then in the node. Tasks must be performed in order.</summary>
    public sealed record ChangeKeys(DistributionMessage.KeyStep Step) : DistributionTask;
}

/// <summary>The result of a <see cref="DistributionTask"/>.</summary>
/// <param name="Error">The reason why the task failed, or null.</param>
/// <param name="Loaded">The bundle that a <see cref="DistributionTask.Load"/> found.</param>
/// <param name="Keys">The result of a <see cref="KeyPhase.Survey"/>.</param>
/// <param name="Findings">The result of a <see cref="DistributionTask.Stage"/> without an error.</param>
public readonly record struct DistributionTaskResult(
    string? Error = null, Bundle? Loaded = null, KeyInventory? Keys = null, BundleFindings? Findings = null);
