using Membership.Distribution;
using Membership.Failover;
using Membership.Quorum;

namespace Membership.Virtual;

/// <summary>The intended outcome of a simulated operator's file.</summary>
internal enum ApplyKind
{
    Commit,
    DryRun,

    /// <summary>The file is refused if the findings of every member have arrived.</summary>
    Objectionable,
}

/// <summary>Opts a simulated cluster in to the managed configuration, and applies files to it as an operator would.</summary>
internal sealed class ManagedCluster
{
    private readonly SimulatedCluster _world;
    private readonly Dictionary<string, VirtualBundle> _files = [];

    /// <summary>Must be called before the hosts start.</summary>
    public ManagedCluster(SimulatedCluster world)
    {
        (_world, Checker, Keys) = (world, new ApplyChecker(world), new VirtualKeyRotation(world));
        Installers = [.. world.Hosts.Select(host => new VirtualInstaller(world, host, this))];
        world.Managed = this;
    }

    public ApplyChecker Checker { get; }

    public VirtualKeyRotation Keys { get; }

    /// <summary>The installer of each host, by position.</summary>
    public IReadOnlyList<VirtualInstaller> Installers { get; }

    public VirtualBundle GetFile(string digest) => _files[digest];

    public void OnDone(SimulatedHost host, ApplyResult result)
    {
        if (!Keys.TryFinish(host, result)) Checker.OnApplyDone(host, result);
    }

    /// <summary>Applies an edit of the host's installed file. Does nothing if its daemon is not running.</summary>
    /// <param name="host">The host on which the operator works.</param>
    /// <param name="options">The new quorum options, or null to keep them.</param>
    /// <param name="resources">The new resources, or null to keep them.</param>
    /// <param name="bytes">The size of the bundle; at least 4.</param>
    /// <param name="kind">Whether the apply is a dry run, or one that a member's findings forbid.</param>
    public void Apply(
        SimulatedHost host, QuorumOptions? options, IReadOnlyList<ResourceSpec>? resources, int bytes = 100, ApplyKind kind = default) =>
        host.DeliverToNode(host.DaemonGeneration, node =>
        {
            var basis = node.Distribution is { IsBundleMissing: true, Desired: { } lost }
                ? GetFile(lost.Digest)
                : Installers[host.NodeIndex].Installed;
            var content = new byte[bytes];
            BitConverter.TryWriteBytes(content, _files.Count);
            var (bundle, number) = (new Bundle(content), (basis?.Version.Version ?? 0) + 1);
            var file = new VirtualBundle(
                new DesiredVersion(number, bundle.Digest, $"root@{host.Id}"), bundle,
                options is null ? basis?.Options ?? _world.GetInitialConfiguration(host.Id) : VirtualBundle.Stamp(options, number),
                resources?.Select(spec => VirtualBundle.Stamp(spec, number)).ToList() ?? basis?.Resources ?? _world.InitialResources);
            _files.Add(bundle.Digest, file);
            _world.WriteTraceLine(host, $"applies {bundle.Digest[..8]} as version {number}");
            Checker.OnApplyBegan(host, file.Version);
            if (kind != ApplyKind.Commit) Checker.ForbidCommit(bundle.Digest);
            var members = node.View?.Members.Count;
            var proposal = new BundleProposal(file.Version, bundle)
            {
                IsDryRun = kind == ApplyKind.DryRun,
                FindObjection = findings =>
                    kind == ApplyKind.Objectionable && findings.Count == members ? (NodeText)"no node is ready" : null,
            };
            node.ApplyBundle(host.LocalTime, proposal, host);
        });

    /// <summary>Checks that each apply has a result, and that the newest version is installed and active on the nodes it lists.</summary>
    public void CheckAtRest()
    {
        if (FindUnfinishedWork() is { } reason) throw new InvariantViolationException("I73", $"at rest, {reason}");
    }

    /// <summary>Returns the reason why <see cref="CheckAtRest"/> would fail now, or null.</summary>
    public string? FindUnfinishedWork()
    {
        var file = Checker.Newest is { } newest ? GetFile(newest.Digest) : null;
        return _world.Hosts.Where(host => file?.Options.Voters.Any(voter => voter.Node == host.Id) != false)
            .Select(host => FindUnfinishedWork(host, file) is { } reason ? $"node {host.Id} {reason}" : null)
            .FirstOrDefault(static reason => reason is not null);
    }

    private string? FindUnfinishedWork(SimulatedHost host, VirtualBundle? file)
    {
        if (host.Node is not { Quorum: { IsQuorate: true, IsSynchronizing: false } } node)
            return $"has no quorum: {host.Node?.Quorum.Reason}";
        if (!node.Quorum.Members.All(static member => member.IsPresent)) return $"misses a node: {node.Quorum.Reason}";
        if (Checker.AwaitsResult(host)) return "has not reported the result of an apply";
        if (host.QuorumRecordOnDisk is not { Pending.Count: 0 }) return "has a pending change";
        if (file is null) return null;
        if (node.Distribution.Desired?.Digest != file.Bundle.Digest) return $"does not know version {file.Version.Version}";
        if (node.Distribution.IsBundleMissing && !Installers.Any(each => each.HasBundle(file.Bundle.Digest))) return null;
        if (Installers[host.NodeIndex].Installed != file || node.Distribution.Members.GetValueOrDefault(host.Id)?.IsInstalled != true)
            return $"has not installed version {file.Version.Version}";
        if (node.Configuration.Active != new VoterSet(file.Options, "")) return $"uses other voters: {node.Configuration.WaitReason}";
        var active = node.Resources.Resources.Select(static resource => resource.Spec).ToList();
        return active.Count == file.Resources.Count && VirtualBundle.ReadStamp(active) == VirtualBundle.ReadStamp(file.Resources)
            ? null
            : "uses other resources";
    }
}
