using Membership.Links;
using Membership.Quorum;

namespace Membership.Distribution;

/// <summary>Leads the members through the phases of a key rotation. See docs/internals/protocol/wire.md, "Key rotation".</summary>
/// <remarks>
/// A phase begins only when every configured node has the previous one on disk, so any node accepts the key of any other at all times
/// (I85). A rotation keeps no record: the next one starts from the key files, whichever phase they are in.
/// </remarks>
internal sealed class KeyCoordinator(QuorumNode quorum, ConfigurationDistributor distributor, IDistributionEffects effects)
{
    private static readonly TimeSpan SilenceMax = TimeSpan.FromSeconds(10);

    private readonly SortedSet<NodeId> _awaited = [];
    private readonly SortedDictionary<NodeId, KeyInventory> _inventories = [];
    private DistributionMessage.KeyStep? _step;   // null while this node leads nothing
    private Func<byte[], byte[]> _seal = static _ => [];
    private string? _latestSurvey;   // in this view

    public Instant NextDeadline { get; private set; } = Instant.Never;

    private IEnumerable<NodeId> PresentNodes =>
        quorum.State.Members.Where(static member => member.IsPresent).Select(static member => member.Node);

    public void BeginRotation(Instant now, string id, Func<byte[], byte[]> seal)
    {
        if (!TryBegin(id)) return;
        _seal = seal;
        Send(now, new DistributionMessage.KeyStep(id, KeyPhase.Survey, 0, [], []));
    }

    public void BeginOffer(Instant now, string fingerprint, byte keyId)
    {
        if (TryBegin(fingerprint)) Send(now, new DistributionMessage.KeyStep(fingerprint, KeyPhase.Offer, keyId, [], []));
    }

    public void OnStep(DistributionMessage.KeyStep step)
    {
        if (step.Phase == KeyPhase.Survey)
        {
            if (_step is not null && _step.Digest == _latestSurvey) Finish(ApplyOutcome.Conflict, "another key rotation has begun");
            _latestSurvey = step.Digest;
        }

        if (step.Phase == KeyPhase.Offer || step.Digest == _latestSurvey)
            effects.RunTask(new DistributionTask.ChangeKeys(step));
    }

    public void OnAnswer(Instant now, NodeId sender, DistributionMessage.KeyAnswer answer)
    {
        if (_step is not { } step || (answer.Digest, answer.Phase) != (step.Digest, step.Phase) || !_awaited.Remove(sender)) return;
        _inventories[sender] = answer.Inventory;
        if (answer.Refusal.Length > 0) Finish(ApplyOutcome.Refused, $"node {sender} refused: {answer.Refusal}");
        else if (_awaited.Count > 0) return;
        else if (step.Phase is KeyPhase.Retire or KeyPhase.Offer) Finish(ApplyOutcome.Committed, NodeText.Empty);
        else if (step.Phase == KeyPhase.Survey) Send(now, PlanAddition(step));
        else Send(now, step with { Phase = step.Phase + 1, KeptIds = [], Envelopes = [] });
    }

    public void OnViewChanged()
    {
        _latestSurvey = null;
        if (_step is not null) Finish(ApplyOutcome.Unknown, "the membership changed");
    }

    public void OnTick(Instant now)
    {
        if (now < NextDeadline) return;
        Finish(ApplyOutcome.Refused, $"{NodeText.FromNodeList([.. _awaited])} did not answer within {SilenceMax.TotalSeconds} s");
    }

    private bool TryBegin(string digest)
    {
        if (_step is not null) effects.ApplyDone(new(digest, ApplyOutcome.Conflict, "the keys are being changed on this node"));
        return _step is null;
    }

    private DistributionMessage.KeyStep PlanAddition(DistributionMessage.KeyStep survey)
    {
        var used = _inventories.Values.SelectMany(static each => each.Ids).ToHashSet();
        byte[] active = [.. _inventories.Values.SelectMany(static each => each.ActiveIds).Distinct().Order()];
        var highest = used.DefaultIfEmpty().Max();
        return survey with
        {
            Phase = KeyPhase.Add,
            KeyId = Enumerable.Range(highest, byte.MaxValue).Select(static each => (byte)((each % byte.MaxValue) + 1))
                .FirstOrDefault(id => !used.Contains(id)),
            KeptIds = active,
            Envelopes = [.. _inventories.Select(each => new KeyEnvelope(each.Key, _seal(each.Value.PublicKey)))],
        };
    }

    private void Send(Instant now, DistributionMessage.KeyStep step)
    {
        _step = step;
        if (FindObstacle(step.Phase) is var (outcome, reason))
        {
            Finish(outcome, reason);
            return;
        }

        _awaited.UnionWith(PresentNodes);
        _inventories.Clear();
        NextDeadline = now + SilenceMax;
        distributor.Send(step);
    }

    private (ApplyOutcome, NodeText)? FindObstacle(KeyPhase phase)
    {
        var state = quorum.State;
        if (state.IsSynchronizing || !distributor.IsInView) return (ApplyOutcome.Unknown, "the membership is changing");
        if (!PresentNodes.Any()) return (ApplyOutcome.Refused, "this node is no longer configured, and reaches no node that is");
        if (phase == KeyPhase.Offer) return null;
        if (state.Members.Where(static member => !member.IsPresent).Select(static member => member.Node).ToList() is [_, ..] absent)
            return (ApplyOutcome.Refused,
                $"{NodeText.FromNodeList(absent)} would miss the new key. Start or remove the absent nodes first");
        if (!state.IsQuorate) return (ApplyOutcome.Refused, "this node has no quorum");
        return ReferenceEquals(quorum.Desired, quorum.NewestDesired) ? null : (ApplyOutcome.Unknown, "the configuration is changing");
    }

    private void Finish(ApplyOutcome outcome, NodeText reason)
    {
        var digest = _step!.Digest;   // called only while this node leads
        (_step, _seal, NextDeadline) = (null, static _ => [], Instant.Never);
        _awaited.Clear();
        effects.ApplyDone(new ApplyResult(digest, outcome, reason));
    }
}
