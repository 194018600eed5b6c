using Membership.Links;
using Membership.Quorum;

namespace Membership.Distribution;

/// <summary>
/// Brings this node to the desired version: loads its bundle from disk or gets it from another member, and has the host install it. The
/// same loop serves a normal apply, a node that was absent and a node that crashed during an installation.
/// </summary>
internal sealed class InstallLoop(
    NodeId self, QuorumNode quorum, BundleTransfers transfers, ConfigurationDistributor distributor, IDistributionEffects effects)
{
    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(2);

    private readonly SortedDictionary<NodeId, DistributionMessage.Progress> _members = [];
    private string? _digest;   // the digest of the desired version, to which the next three fields refer
    private Bundle? _bundle;
    private DistributionMessage.Progress? _progress;   // null until the disk has been searched
    private DistributionMessage.Progress? _reported;
    private NodeId? _supplier;   // the first member of this view that reported having the bundle
    private bool _hasSupplied;
    private bool _isTaskRunning;

    /// <summary>The time at which a failed load or installation is retried.</summary>
    public Instant NextDeadline { get; private set; } = Instant.Never;

    /// <summary>The progress that the members have reported in this view.</summary>
    public IReadOnlyDictionary<NodeId, DistributionMessage.Progress> Members => _members;

    /// <summary>Takes the next step, if one is possible. Called after every input, so it allocates nothing at rest.</summary>
    public void Settle(Instant now)
    {
        if (quorum.Desired is not { } desired) return;
        FollowDesiredVersion();
        if (now >= NextDeadline) NextDeadline = Instant.Never;

        // Without quorum, or during a commit, a newer version may be installed already.
        if (quorum.State is not { IsQuorate: true, IsSynchronizing: false } || !ReferenceEquals(desired, quorum.NewestDesired)) return;
        if (_progress is not null && _progress != _reported) distributor.Send(_reported = _progress);
        if (_isTaskRunning || NextDeadline != Instant.Never) return;
        if (_bundle is null) Run(new DistributionTask.Load(desired.Digest));
        else if (_progress is { IsInstalled: false }) Run(new DistributionTask.Install(desired, _bundle));
    }

    public void OnLoaded(Instant now, string digest, Bundle? bundle)
    {
        _isTaskRunning = false;
        if (digest != _digest) return;
        _progress ??= new DistributionMessage.Progress(digest, HasBundle: false, IsInstalled: false, "");
        if (bundle is not null) OnBundle(bundle);
        if (_bundle is null) NextDeadline = now + RetryInterval;   // the read may have failed, and this may be the only copy
    }

    public void OnBundle(Bundle bundle)
    {
        FollowDesiredVersion();
        if (_bundle is not null || bundle.Digest != _digest) return;
        NextDeadline = Instant.Never;
        (_bundle, _progress) = (bundle, new DistributionMessage.Progress(bundle.Digest, HasBundle: true, IsInstalled: false, ""));
    }

    public void OnInstalled(Instant now, string digest, string? error)
    {
        _isTaskRunning = false;
        if (digest != _digest || _progress is null) return;
        _progress = _progress with { IsInstalled = error is null, Error = error ?? "" };
        if (error is not null) NextDeadline = now + RetryInterval;
    }

    public void OnProgress(NodeId sender, DistributionMessage.Progress progress)
    {
        FollowDesiredVersion();
        if (progress.Digest != _digest) return;
        _members[sender] = progress;
        if (progress.HasBundle) _supplier ??= sender;
        if (_supplier != self || _hasSupplied || _bundle is null || _members.Values.All(static member => member.HasBundle)) return;
        _hasSupplied = true;
        transfers.Send(_bundle, TransferPurpose.Supply);
    }

    /// <summary>Forgets the members' reports. Each member reports again in the next primary view.</summary>
    public void ForgetMembers()
    {
        _members.Clear();
        (_reported, _supplier, _hasSupplied) = (null, null, false);
    }

    private void FollowDesiredVersion()
    {
        if (quorum.Desired?.Digest == _digest) return;
        (_digest, _bundle, _progress, NextDeadline) = (quorum.Desired?.Digest, null, null, Instant.Never);
        ForgetMembers();
    }

    private void Run(DistributionTask task)
    {
        _isTaskRunning = true;
        effects.RunTask(task);
    }
}
