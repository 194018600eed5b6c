using Membership.Node;

namespace Membership.Daemon.Keeper;

/// <summary>Owns the daemon's files in the keeper directory, and the parts that outlast a connection to the keeper.</summary>
/// <remarks>Other modules get only the part that they need.</remarks>
internal sealed class LocalKeeper : IDisposable
{
    /// <param name="files">Null if the daemon needs no keeper at its start.</param>
    public LocalKeeper(KeeperFiles? files)
    {
        (Status, Link) = (new KeeperStatus(Lease), new KeeperLink(Lease, Commands, FenceTasks));

        // If the files are opened later, a node that they record as down may have been a member while no store was open to record that.
        if (files is null) return;
        Attach(files);
        Predecessor = files.Inheritance.Predecessor;
    }

    /// <summary>What the previous daemon had left when this one started.</summary>
    public Predecessor Predecessor { get; }

    public KeeperLease Lease { get; } = new();

    public KeeperCommandQueue Commands { get; } = new();

    public FenceTaskQueue FenceTasks { get; } = new();

    public KeeperProbeClient Probes { get; } = new(TimeProvider.System);

    public KeeperFencingClient Fencing { get; } = new(TimeProvider.System);

    public KeeperStatus Status { get; }

    public KeeperLink Link { get; }

    /// <summary>Holds what this daemon passes on to the next one; null without the keeper's files.</summary>
    public InheritanceStore? Inheritance { get; private set; }

    /// <summary>Takes the keeper's files. After the start, this is called on the ring thread.</summary>
    public void Attach(KeeperFiles files)
    {
        (Link.Consumers, Inheritance) = (files.Consumers, files.Inheritance);
        Lease.Attach(files.Lease);
    }

    public void Dispose()
    {
        Lease.Dispose();
        Inheritance?.Dispose();
        Probes.Dispose();
    }
}
