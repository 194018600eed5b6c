using System.Diagnostics;
using Membership.Distribution;
using Membership.KeeperContract;
using Membership.Node;
using Membership.Quorum;

namespace Membership.Virtual;

/// <summary>Performs a host's distribution tasks one at a time, as the daemon does. A crash can follow any write.</summary>
internal sealed class VirtualInstaller(SimulatedCluster world, SimulatedHost host, ManagedCluster cluster)
{
    private readonly Dictionary<string, Bundle> _stored = [];
    private readonly Queue<DistributionTask> _tasks = new();
    private VirtualBundle? _written;   // the source of the file; null for the initial file

    public bool IsManaged { get; set; } = true;

    /// <summary>The check of a staged bundle fails before this time.</summary>
    public long RefusesUntil { get; set; }

    /// <summary>No file operation completes before this time.</summary>
    public long HangsUntil { get; set; }

    /// <summary>The content of the installed-version file; null before the first installation.</summary>
    public VirtualBundle? Installed { get; private set; }

    /// <summary>The origin of the file that the next daemon reads. A removed node starts from the last file that listed it.</summary>
    public FileOrigin OriginAtStart =>
        new(IsManaged, Installed is { } file && file == _written && file.Options == host.ConfigurationFile ? file.Bundle.Digest : "");

    public bool HasBundle(string digest) => _stored.ContainsKey(digest);

    public void OnDaemonStarting(bool hasDisk)
    {
        cluster.Checker.OnDaemonStarting(host);
        _tasks.Clear();
        if (!hasDisk) _stored.Clear();
    }

    public void Enqueue(DistributionTask task)
    {
        _tasks.Enqueue(task);
        if (_tasks.Count == 1) AfterDiskAccess(PerformNext);
    }

    /// <summary>Writes the files of a version to a host whose daemon is not running, as <c>mbr cluster join</c> does.</summary>
    public void Join(VirtualBundle file)
    {
        ReplaceFile(file);
        Installed = file;
    }

    /// <summary>Copies a file to the host and reloads it, as an operator would.</summary>
    public void CopyByHand(VirtualBundle file) => host.DeliverToNode(host.DaemonGeneration, node =>
    {
        world.WriteTraceLine(host, $"gets version {file.Version.Version} by hand");
        ReplaceFile(file);
        node.OnFileRead(host.LocalTime, new VoterSet(file.Options, ""), "", file.Resources, host, OriginAtStart);
    });

    private void PerformNext(MembershipNode node)
    {
        switch (_tasks.Peek())
        {
            case DistributionTask.Load load: Complete(node, new(Loaded: _stored.GetValueOrDefault(load.Digest))); break;
            case var _ when !IsManaged: Complete(node, new("the node is not managed")); break;
            case DistributionTask.ChangeKeys { Step: var step }: ChangeKeys(node, step); break;
            case DistributionTask.Stage when world.Now < RefusesUntil: Complete(node, new("a program is missing")); break;
            case DistributionTask.Stage stage:
                if (!stage.IsDryRun) _stored[stage.Bundle.Digest] = stage.Bundle;
                Complete(node, new(Findings: new([new("web", NotReadyCause.ProgramMissing)], HasOtherFiles: false)));
                break;
            case DistributionTask.Install install:
                _stored[install.Bundle.Digest] = install.Bundle;
                var file = cluster.GetFile(install.Bundle.Digest);
                if (file == Installed) Reload(node, file);
                else AfterDiskAccess(_ => WriteFile(file));
                break;
            default: throw new UnreachableException("unknown task");
        }
    }

    private void ChangeKeys(MembershipNode node, DistributionMessage.KeyStep step)
    {
        var secret = step.Envelopes.FirstOrDefault(each => each.Node == host.Id)?.Content ?? [];
        if (step.Phase == KeyPhase.Survey) Complete(node, new(Keys: KeyInventory.Of([.. host.Keys, .. host.KeyFile], [])));
        else if (step.Phase == KeyPhase.Offer)
            Complete(node, host.Keys.Any(key => key.Id == step.KeyId) ? default : new("it lacks the key"));
        else if ((step.Phase == KeyPhase.Add && secret is []) || KeyRingChange.Apply(host.Keys, step, secret, [1]) is not { } keys)
            Complete(node, new("it lacks the new key"));
        else
        {
            host.KeyFile = keys;
            cluster.Keys.Check();
            AfterDiskAccess(next =>
            {
                host.LoadKeyFile(next);
                cluster.Keys.Check();
                Complete(next, default);
            });
        }
    }

    private void ReplaceFile(VirtualBundle file)
    {
        cluster.Checker.OnFileWritten(host, _written?.Version, file.Version);
        _written = file;
        host.ReplaceConfigurationFile(file.Options);
        host.ResourceFile = file.Resources;
    }

    private void WriteFile(VirtualBundle file)
    {
        ReplaceFile(file);
        AfterDiskAccess(_ =>
        {
            Installed = file;
            AfterDiskAccess(node => Reload(node, file));
        });
    }

    private void Reload(MembershipNode node, VirtualBundle file)
    {
        var origin = new FileOrigin(true, file.Bundle.Digest);
        world.WriteTraceLine(host, $"has installed version {file.Version.Version}");
        if (node.Distribution.LocalFileOrigin != origin)
            node.OnFileRead(host.LocalTime, new VoterSet(file.Options, ""), "", file.Resources, host, origin);
        Complete(node, default);
    }

    private void Complete(MembershipNode node, DistributionTaskResult result)
    {
        var task = _tasks.Dequeue();
        if (_tasks.Count > 0) AfterDiskAccess(PerformNext);
        if (host.IsRunning) node.OnDistributionTaskDone(host.LocalTime, task, result, host);
    }

    private void AfterDiskAccess(Action<MembershipNode> next)
    {
        var generation = host.DaemonGeneration;
        world.ScheduleAt(Math.Max(world.Now, HangsUntil) + host.DiskLatency, () => host.DeliverToNode(generation, node =>
        {
            if (host.DiskFails) Complete(node, new("input/output error"));
            else next(node);
        }));
    }
}
