namespace Membership.Client.Replicas;

/// <summary>The outputs of a <see cref="ReplicaCore"/>. None of them may call the core before it returns.</summary>
internal interface IReplicaEffects
{
    /// <summary>Whether a writer is about to be resumed, and may write again. Another <see cref="ReplicaCore.Flush"/> follows.</summary>
    bool ExpectsWrite => false;

    /// <summary>Sends to the group in call order. A failure goes to <see cref="ReplicaCore.OnSendFailed"/>.</summary>
    void Multicast(ReplicaMessage message);

    /// <summary>Answered by <see cref="ReplicaCore.OnRecordRead"/> or <see cref="ReplicaCore.OnCheckpointFailed"/>.</summary>
    void ReadRecord();

    /// <summary>Like <see cref="ReadRecord"/>, and then searches the daemons for parked copies of the listed replicas.</summary>
    void ReadRecordAndSearch();

    /// <summary>
    /// Answered by <see cref="ReplicaCore.OnSwapped"/>, <see cref="ReplicaCore.OnConflict"/> or
    /// <see cref="ReplicaCore.OnCheckpointFailed"/>.
    /// </summary>
    void SwapRecord(ReplicaRecord record, ulong expectedVersion);

    /// <summary>Applies a committed command, and acknowledges it if it is this replica's own. Returns false if it threw.</summary>
    bool Apply(ReadOnlySpan<byte> command, IReplicaWrite? own);

    /// <summary>Reports how long ago the following commands were committed elsewhere, so that what they store expires in time.</summary>
    void SetAge(TimeSpan age);

    /// <summary>Captures the state now, and passes it to <see cref="ReplicaCore.SendChunk"/> later.</summary>
    void Save(OutgoingTransfer transfer, int format);

    /// <summary>Builds a second state from <see cref="ReplicaCore.ReadChunk"/>, for <see cref="ReplicaCore.OnLoaded"/>.</summary>
    void Load(IncomingTransfer transfer, int format);

    /// <summary>Answered by <see cref="ReplicaCore.OnParkedLoaded"/> or <see cref="ReplicaCore.OnParkedLoadFailed"/>.</summary>
    void LoadParked(ParkedLoad load);

    /// <summary>Replaces the state with the empty one, and lets readers see that at once.</summary>
    void Clear();

    /// <summary>Discards the state. A load or a <see cref="Clear"/> precedes its next use.</summary>
    void Release();

    /// <summary>Answered by <see cref="ReplicaCore.OnLeasesExpired"/> after <see cref="ReplicaLimits.LeaseWait"/>.</summary>
    void AwaitLeases(ReplicaEpoch epoch);

    /// <summary>Reports that the local copy differs from the donor's, because <c>Apply</c> threw in only one of them (R9).</summary>
    void Diverged();

    /// <summary>Reports that a generation has replaced an earlier one, whose writes may be lost.</summary>
    void StateLost(long generation);
}
