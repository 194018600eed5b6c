using Membership.Checkpoints;
using Membership.Node;

namespace Membership.Virtual;

/// <summary>Simulates a host's checkpoint file. A write that has not completed is lost when the daemon ends.</summary>
public sealed partial class SimulatedHost
{
    public StoredCheckpoints? CheckpointsOnDisk { get; private set; }

    /// <summary>Writes of checkpoints that begin before this time complete only then. Other files are not affected.</summary>
    public long CheckpointFileHangsUntil { get; set; }

    /// <summary>Puts a backup's table on the disk of a host whose daemon is not running.</summary>
    public void RestoreCheckpoints(CheckpointTable table) => CheckpointsOnDisk = new StoredCheckpoints(table, IsMarked: false);

    /// <summary>Passes a client's request to the node. It gets no answer if the daemon is paused or ends.</summary>
    public void RequestCheckpoint(CheckpointRequest request, Action<CheckpointResult> done)
    {
        if (GetAwakeNode() is not { } node) return;
        node.RequestCheckpoint(LocalTime, request, done, this);
        AfterInput();
    }

    void INodeEffects.PersistCheckpoints(StoredCheckpoints stored)
    {
        var generation = DaemonGeneration;
        _world.ScheduleAt(
            Math.Max(_world.Now + DiskLatency, CheckpointFileHangsUntil),
            () => WriteRecord(generation, Store, node => node.OnCheckpointsPersisted(LocalTime, this)));

        bool Store()
        {
            CheckpointsOnDisk = StoredCheckpoints.Decode(stored.Encode());
            return true;
        }
    }
}
