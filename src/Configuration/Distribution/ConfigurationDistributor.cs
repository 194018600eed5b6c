using System.Diagnostics;
using Membership.Links;
using Membership.Quorum;
using Membership.Totem;

namespace Membership.Distribution;

/// <summary>Distributes the managed configuration. See docs/internals/protocol/wire.md, "Managed configuration".</summary>
/// <remarks>
/// <see cref="ApplyCoordinator"/> stages and commits a bundle, and <see cref="InstallLoop"/> installs the committed one. The installed file
/// then becomes active in the same way as a file that an operator has copied. A cluster that never applies a bundle sends nothing.
/// </remarks>
public sealed class ConfigurationDistributor
{
    /// <summary>The lowest tag of the quorum changes that this core requests. Hosts count their tags up from 1.</summary>
    public const ulong FirstQuorumTag = 1UL << 63;

    private readonly QuorumNode _quorum;
    private readonly IDistributionEffects _effects;
    private readonly BundleTransfers _transfers;
    private readonly ApplyCoordinator _apply;
    private readonly InstallLoop _install;
    private readonly KeyCoordinator _keys;
    private RingId? _ring;   // null outside a regular view

    public ConfigurationDistributor(NodeId self, QuorumNode quorum, IDistributionEffects effects)
    {
        (_quorum, _effects) = (quorum, effects);
        _transfers = new BundleTransfers(self, this);
        _apply = new ApplyCoordinator(quorum, _transfers, effects);
        _install = new InstallLoop(self, quorum, _transfers, this, effects);
        _keys = new KeyCoordinator(quorum, this, effects);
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

    public long MalformedCount { get; private set; }

    internal bool IsInView => _ring is not null;

    public Instant NextDeadline => Earlier(Earlier(_apply.NextDeadline, _install.NextDeadline), _keys.NextDeadline);

    /// <inheritdoc cref="ApplyCoordinator.FindRefusal"/>
    public ApplyResult? FindRefusal(DesiredVersion version) => _apply.FindRefusal(version);

    public void Apply(Instant now, BundleProposal proposal) => _apply.Begin(now, proposal);

    public void RotateKey(Instant now, string id, Func<byte[], byte[]> seal) => _keys.BeginRotation(now, id, seal);

    public void OfferKey(Instant now, string fingerprint, byte keyId) => _keys.BeginOffer(now, fingerprint, keyId);

    public void OnCommitDone(NodeText? refusal) => _apply.OnCommitDone(refusal);

    public void OnView(View view)
    {
        _ring = view.IsTransitional ? null : view.Id.Ring;
        _transfers.Clear();
        _apply.OnViewChanged();
        _keys.OnViewChanged();
        _install.ForgetMembers();
    }

    public void OnMessage(Instant now, NodeId sender, ReadOnlySpan<byte> payload)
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
        else _effects.RunTask(CreateStage(bundle, sender, chunk.Purpose));
    }

    public void OnTaskDone(Instant now, DistributionTask task, DistributionTaskResult result)
    {
        switch (task)
        {
            case DistributionTask.Stage stage:
                if (result.Findings is { } findings) Send(new DistributionMessage.Findings(stage.Bundle.Digest, findings));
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
    public void Settle(Instant now)
    {
        _apply.OnTick(now);
        _keys.OnTick(now);
        _apply.Settle();
        _install.Settle(now);
    }

    internal void Send(DistributionMessage message)
    {
        if (_ring is { } ring) _effects.Submit(message.ToBytes(ring));
    }

    private static DistributionTask.Stage CreateStage(Bundle bundle, NodeId sender, TransferPurpose purpose) =>
        new(bundle, sender, MayOverwrite: purpose is TransferPurpose.StageAndOverwrite or TransferPurpose.CheckAndOverwrite)
        {
            IsDryRun = purpose is TransferPurpose.Check or TransferPurpose.CheckAndOverwrite,
        };

    private static Instant Earlier(Instant one, Instant other) => one < other ? one : other;
}
