using Membership.Failover;
using Membership.Node;

namespace Membership.Daemon.Keeper;

/// <summary>Owns the daemon's files in the keeper directory, and the parts that outlast a connection to the keeper.</summary>
/// <remarks>Other modules get only the part that they need.</remarks>
internal sealed class LocalKeeper : IDisposable
{
    private IReadOnlyList<Absence> _recoveredConfirmations = [];

    /// <param name="files">Null if the daemon needs no keeper at its start.</param>
    public LocalKeeper(KeeperFiles? files)
    {
        (Status, Link) = (new KeeperStatus(Lease), new KeeperLink(Lease, Commands, FenceTasks));

        // If the files are opened later, a node that they record as down may have been a member while no store was open to record that.
        if (files is null) return;
        var stored = Attach(files);
        Predecessor = new Predecessor(files.ConfirmedDown.IsFromSameBoot ? stored : Inheritance.None, Lease.IsValid);
        _recoveredConfirmations = files.ConfirmedDown.RecoveredConfirmations;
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

    /// <summary>Stores confirm-down commands for the next daemon. If null, operators must confirm again after a restart.</summary>
    public ConfirmedDownStore? ConfirmedDown { get; private set; }

    /// <summary>Takes the keeper's files. After the start, this is called on the ring thread.</summary>
    /// <returns>What the previous daemon has passed on in them.</returns>
    public Inheritance Attach(KeeperFiles files)
    {
        (Link.Consumers, ConfirmedDown) = (files.Consumers, files.ConfirmedDown);
        return Lease.Attach(files.Lease);
    }

    /// <summary>Returns the previous daemon's confirm-down entries, but only on the first call. Called on the ring thread.</summary>
    public IReadOnlyList<Absence> TakeRecoveredConfirmations()
    {
        (var recovered, _recoveredConfirmations) = (_recoveredConfirmations, []);
        return recovered;
    }

    /// <summary>Leaves the next daemon no confirm-down entries, so the operator must confirm again. Called on the ring thread.</summary>
    public void DiscardConfirmations()
    {
        ConfirmedDown?.Save([]);
        ConfirmedDown?.Dispose();
        ConfirmedDown = null;
    }

    public void Dispose()
    {
        Lease.Dispose();
        ConfirmedDown?.Dispose();
        Probes.Dispose();
    }
}
