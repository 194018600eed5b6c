using Membership.Links;
using Membership.Quorum;

namespace Membership.Distribution;

/// <summary>The actions that <see cref="ConfigurationDistributor"/> requests. They are executed in order.</summary>
public interface IDistributionEffects
{
    /// <summary>Multicasts a message in the same way as <see cref="IQuorumEffects.Submit"/>.</summary>
    void Submit(ReadOnlySpan<byte> payload);

    /// <summary>
    /// Asks quorum to commit a change. The result goes to <see cref="ConfigurationDistributor.OnCommitDone"/>, possibly before this method
    /// returns.
    /// </summary>
    void RequestQuorumChange(Instant now, QuorumChange change, ulong tag);

    /// <summary>Asks the host to perform a task, and to report it once through <see cref="ConfigurationDistributor.OnTaskDone"/>.</summary>
    void RunTask(DistributionTask task);

    /// <summary>Reports the result of an apply or of a change of keys.</summary>
    void ApplyDone(ApplyResult result);
}
