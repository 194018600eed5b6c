using Membership.Links;
using Membership.Quorum;

namespace Membership.Distribution;

/// <summary>Runs an operator's apply on this node: stages the bundle on every member, and then has quorum commit it.</summary>
internal sealed class ApplyCoordinator(QuorumNode quorum, BundleTransfers transfers, IDistributionEffects effects)
{
    /// <summary>Staging is abandoned if neither a chunk nor an answer is delivered for this time.</summary>
    private static readonly TimeSpan SilenceMax = TimeSpan.FromSeconds(10);

    private readonly SortedSet<NodeId> _awaited = [];
    private SortedDictionary<NodeId, BundleFindings> _findings = [];
    private BundleProposal? _proposal;   // null while no apply is in progress
    private bool _wasCommitInterrupted;
    private ulong _quorumTag = ConfigurationDistributor.FirstQuorumTag;

    public Instant NextDeadline { get; private set; } = Instant.Never;

    private bool IsStaging => _awaited.Count > 0;

    private DesiredVersion? Proposed => _proposal?.Version;

    /// <summary>Returns the result with which an apply of this version would end at once, or null if the apply could begin.</summary>
    public ApplyResult? FindRefusal(DesiredVersion version)
    {
        if (Proposed is not null) return new(version.Digest, ApplyOutcome.Conflict, "another change is being applied on this node");
        if (quorum.State.IsSynchronizing) return new(version.Digest, ApplyOutcome.Refused, "the membership is changing; try again");
        return DesiredVersionRule.FindRefusal(quorum.State, quorum.Desired, version.Version, quorum.PermanentlyDown) is { } reason
            ? new ApplyResult(version.Digest, ClassifyRefusal(version), reason)
            : null;
    }

    public void Begin(Instant now, BundleProposal proposal)
    {
        if (FindRefusal(proposal.Version) is { } refusal)
        {
            effects.ApplyDone(refusal);
            return;
        }

        (_proposal, _findings, _wasCommitInterrupted, NextDeadline) = (proposal, [], false, now + SilenceMax);
        _awaited.UnionWith(quorum.State.View!.Members.Select(static member => member.Node));   // a quorate state has a view
        transfers.Send(proposal.Bundle, proposal.Purpose);
    }

    public void OnMessage(Instant now, NodeId sender, DistributionMessage message)
    {
        if (!IsStaging || _proposal is not { } proposal || message.Digest != proposal.Version.Digest) return;
        NextDeadline = now + SilenceMax;
        if (message is DistributionMessage.Findings findings) _findings[sender] = findings.Content;
        if (message is not DistributionMessage.Answer answer) return;
        if (answer.Refusal.Length > 0) Finish(ApplyOutcome.Refused, $"node {sender} refused the change: {answer.Refusal}");
        else if (_awaited.Remove(sender) && !IsStaging) Decide(now, proposal);
    }

    public void OnViewChanged()
    {
        if (IsStaging) Finish(ApplyOutcome.Refused, "the membership changed while the nodes were checking the change; try again");
        else _wasCommitInterrupted = true;
    }

    public void OnTick(Instant now)
    {
        if (now < NextDeadline) return;
        Finish(ApplyOutcome.Refused, $"{NodeText.FromNodeList([.. _awaited])} did not answer within {SilenceMax.TotalSeconds} s");
    }

    /// <summary>
    /// Handles the result of the commit. A proposal that is refused in a later view may have been accepted by members of the earlier one,
    /// so that refusal is final only if another bundle has the version.
    /// </summary>
    public void OnCommitDone(NodeText? refusal)
    {
        if (Proposed is not { } version) return;
        if (refusal is null) Finish(ApplyOutcome.Committed, NodeText.Empty);
        else if (_wasCommitInterrupted && quorum.Desired?.Version != version.Version) Finish(ApplyOutcome.Unknown, refusal);
        else Finish(ClassifyRefusal(version), refusal);
    }

    /// <summary>Ends an apply that is committed. Quorum reports no result for a round that was resumed within its view.</summary>
    public void Settle()
    {
        if (Proposed is null || Proposed.Digest != quorum.Desired?.Digest) return;
        quorum.ForgetChange(_quorumTag);
        Finish(ApplyOutcome.Committed, NodeText.Empty);
    }

    /// <summary>Every member has accepted the bundle.</summary>
    private void Decide(Instant now, BundleProposal proposal)
    {
        NextDeadline = Instant.Never;
        if (proposal.FindObjection?.Invoke(_findings) is { } objection) Finish(ApplyOutcome.Refused, objection);
        else if (proposal.IsDryRun) Finish(ApplyOutcome.Checked, NodeText.Empty);
        else effects.RequestQuorumChange(now, new QuorumChange.SetDesired(proposal.Version), ++_quorumTag);
    }

    private ApplyOutcome ClassifyRefusal(DesiredVersion version) =>
        quorum.Desired?.Version >= version.Version ? ApplyOutcome.Conflict : ApplyOutcome.Refused;

    private void Finish(ApplyOutcome outcome, NodeText reason)
    {
        var digest = Proposed!.Digest;   // called only during an apply
        (_proposal, NextDeadline) = (null, Instant.Never);
        _awaited.Clear();
        effects.ApplyDone(new ApplyResult(digest, outcome, reason) { Findings = _findings });
    }
}
