namespace Membership.Client.Replicas;

/// <summary>Sends a snapshot to a newcomer, within the transfer's window.</summary>
internal sealed class TransferWriteStream(ReplicaDriver driver, OutgoingTransfer transfer) : SnapshotWriteStream
{
    protected override Task WaitForRoomAsync(CancellationToken cancellationToken) =>
        driver.WhenAsync(() => !driver.Core.IsCurrent(transfer) || driver.Core.HasRoom(transfer), cancellationToken);

    protected override void Send(ReadOnlyMemory<byte> chunk)
    {
        bool isCurrent = false;
        driver.Feed(core =>
        {
            isCurrent = core.IsCurrent(transfer);
            if (isCurrent) core.SendChunk(transfer, chunk);
        });
        if (!isCurrent) throw CreateInterruption();
        driver.Reporter.OnTransferred("sent", chunk.Length);
    }
}

/// <summary>Receives a snapshot from another replica.</summary>
internal sealed class TransferReadStream(ReplicaDriver driver, IncomingTransfer transfer) : SnapshotReadStream
{
    protected override Task WaitForChunkAsync(CancellationToken cancellationToken) =>
        driver.WhenAsync(() => !driver.Core.IsCurrent(transfer) || transfer.Unread.Count > 0, cancellationToken);

    protected override ReadOnlyMemory<byte> TakeChunk()
    {
        var (isCurrent, chunk) = (false, ReadOnlyMemory<byte>.Empty);
        driver.Feed(core =>
        {
            isCurrent = core.IsCurrent(transfer);
            if (isCurrent) chunk = core.ReadChunk(transfer);
        });
        if (!isCurrent) throw CreateInterruption();
        driver.Reporter.OnTransferred("received", chunk.Length);
        return chunk;
    }
}
