using System.Diagnostics;
using Membership.Links;
using Membership.Quorum;
using Membership.Totem;

namespace Membership.Node.Distribution;

/// <summary>Distributes the managed configuration. See docs/internals/protocol/wire.md, "Managed configuration".</summary>
/// <remarks>
/// <see cref="ApplyCoordinator"/> stages and commits a bundle, and <see cref="InstallLoop"/> installs the committed one. The installed file
/// then becomes active in the same way as a file that an operator has copied. A cluster that never applies a bundle sends nothing.
/// </remarks>
public sealed class ConfigurationDistributor
{
    private readonly QuorumNode _quorum;
    private readonly LayerEffectRouter _router;
    private readonly BundleTransfers _transfers;
    private readonly ApplyCoordinator _apply;
    private readonly InstallLoop _install;
    private readonly KeyCoordinator _keys;
    private RingId? _ring;   // null outside a regular view

    internal ConfigurationDistributor(NodeId self, QuorumNode quorum, LayerEffectRouter router)
    {
        (_quorum, _router) = (quorum, router);
        _transfers = new BundleTransfers(self, this);
        _apply = new ApplyCoordinator(quorum, _transfers, router);
        _install = new InstallLoop(self, quorum, _transfers, router);
        _keys = new KeyCoordinator(quorum, router);
    }

    /// <summary>The committed version; null if none was ever applied.</summary>
    public DesiredVersion? Desired => _quorum.Desired;

    /// <inheritdoc cref="QuorumNode.NewestDesired"/>
    public DesiredVersion? NewestDesired => _quorum.NewestDesired;

    /// <summary>The origin of the file that this node has loaded.</summary>
    public FileOrigin LocalFileOrigin => _quorum.LocalFileOrigin;

    /// <summary>The progress with the desired version that the members have reported in this view.</summary>
    public IReadOnlyDictionary<NodeId, DistributionMessage.Progress> Members => _install.Members;

    /// <summary>True if every member has reported that it lacks the bundle of the desired version.</summary>
    public bool IsBundleMissing =>
        Members.Count == _quorum.State.View?.Members.Count && Members.Values.All(static member => !member.HasBundle);

    internal long MalformedCount { get; private set; }

    internal bool IsInView => _ring is not null;

    internal Instant NextDeadline => Earlier(Earlier(_apply.NextDeadline, _install.NextDeadline), _keys.NextDeadline);

    /// <inheritdoc cref="ApplyCoordinator.FindRefusal"/>
    public ApplyResult? FindRefusal(DesiredVersion version) => _apply.FindRefusal(version);

    internal void Apply(Instant now, BundleProposal proposal) => _apply.Begin(now, proposal);

    internal void RotateKey(Instant now, string id, Func<byte[], byte[]> seal) => _keys.BeginRotation(now, id, seal);

    internal void OfferKey(Instant now, string fingerprint, byte keyId) => _keys.BeginOffer(now, fingerprint, keyId);

    internal void OnCommitDone(NodeText? refusal) => _apply.OnCommitDone(refusal);

    internal void OnView(View view)
    {
        _ring = view.IsTransitional ? null : view.Id.Ring;
        _transfers.Clear();
        _apply.OnViewChanged();
        _keys.OnViewChanged();
        _install.ForgetMembers();
    }

    internal void OnMessage(Instant now, NodeId sender, ReadOnlySpan<byte> payload)
    {
        var message = DistributionMessage.TryParse(payload, out var ring);
        if (message is null) MalformedCount++;
        if (message is null || ring != _ring) return;
        _apply.OnMessage(now, sender, message);
        if (message is DistributionMessage.Progress progress) _install.OnProgress(sender, progress);
        if (message is DistributionMessage.KeyStep step) _keys.OnStep(step);
        if (message is DistributionMessage.KeyAnswer answer) _keys.OnAnswer(now, sender, answer);
        if (message is not DistributionMessage.Chunk chunk || _transfers.Receive(sender, chunk) is not { } bundle) return;
        if (chunk.Purpose == TransferPurpose.Supply) _install.OnBundle(bundle);
        else _router.Observer.RunDistributionTask(CreateStage(bundle, sender, chunk.Purpose));
    }

    internal void OnTaskDone(Instant now, DistributionTask task, DistributionTaskResult result)
    {
        switch (task)
        {
            case DistributionTask.Stage stage:
                if (result.Findings is { } findings && _quorum.State.ProtocolVersion >= ProtocolFeatures.CheckedChanges)
                    Send(new DistributionMessage.Findings(stage.Bundle.Digest, findings));
                Send(new DistributionMessage.Answer(stage.Bundle.Digest, result.Error ?? ""));
                break;
            case DistributionTask.Load load: _install.OnLoaded(now, load.Digest, result.Loaded); break;
            case DistributionTask.Install install: _install.OnInstalled(now, install.Version.Digest, result.Error); break;
            case DistributionTask.ChangeKeys { Step: var step }:
                Send(new DistributionMessage.KeyAnswer(step.Digest, step.Phase, result.Error ?? "", result.Keys ?? KeyInventory.Empty));
                break;
            default: throw new UnreachableException($"unknown task {task.GetType().Name}");
        }
    }

    /// <summary>Runs the timers and acts on changes of the quorum state. Called at the end of every input.</summary>
    internal void Settle(Instant now)
    {
        _apply.OnTick(now);
        _keys.OnTick(now);
        _apply.Settle();
        _install.Settle(now);
    }

    internal void Send(DistributionMessage message)
    {
        if (_ring is { } ring) ((IQuorumEffects)_router).Submit(message.ToBytes(ring));
    }

    private static DistributionTask.Stage CreateStage(Bundle bundle, NodeId sender, TransferPurpose purpose) =>
        new(bundle, sender, MayOverwrite: purpose is TransferPurpose.StageAndOverwrite or TransferPurpose.CheckAndOverwrite)
        {
            IsDryRun = purpose is TransferPurpose.Check or TransferPurpose.CheckAndOverwrite,
        };

    private static Instant Earlier(Instant one, Instant other) => one < other ? one : other;
}
