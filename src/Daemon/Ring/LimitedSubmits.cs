using System.Threading.Channels;

namespace Membership.Daemon.Ring;

/// <summary>A bounded channel of submissions that also limits their total payload size. Writers wait when either limit is reached.</summary>
internal sealed class LimitedSubmits : Channel<Submission>
{
    /// <param name="places">The underlying channel, which limits the number of submissions.</param>
    /// <param name="bytes">The limit on the total payload bytes.</param>
    public LimitedSubmits(Channel<Submission> places, ByteLimit bytes) => (Reader, Writer) = (new Giving(places.Reader, bytes), new Taking(places.Writer, bytes));

    private sealed class Giving(ChannelReader<Submission> places, ByteLimit bytes) : ChannelReader<Submission>
    {
        public override bool CanCount => true;

        public override int Count => places.Count;

        public override bool TryRead(out Submission item)
        {
            if (!places.TryRead(out item)) return false;
            bytes.GiveBack(item.Bytes);
            return true;
        }

        public override ValueTask<bool> WaitToReadAsync(CancellationToken cancellationToken = default) => places.WaitToReadAsync(cancellationToken);
    }

    private sealed class Taking(ChannelWriter<Submission> places, ByteLimit bytes) : ChannelWriter<Submission>
    {
        public override bool TryWrite(Submission item)
        {
            if (!bytes.TryTake(item.Bytes)) return false;
            if (places.TryWrite(item)) return true;
            bytes.GiveBack(item.Bytes);
            return false;
        }

        public override async ValueTask WriteAsync(Submission item, CancellationToken cancellationToken = default)
        {
            await bytes.TakeAsync(item.Bytes, cancellationToken);
            try
            {
                await places.WriteAsync(item, cancellationToken);
            }
            catch (Exception unwritten) when (unwritten is ChannelClosedException or OperationCanceledException)
            {
                bytes.GiveBack(item.Bytes);
                throw;
            }
        }

        public override ValueTask<bool> WaitToWriteAsync(CancellationToken cancellationToken = default) => places.WaitToWriteAsync(cancellationToken);

        public override bool TryComplete(Exception? error = null) => places.TryComplete(error);
    }
}

/// <summary>A semaphore that counts bytes. Callers wait while the limit is reached, until other bytes are released. Thread-safe.</summary>
internal sealed class ByteLimit(long max)
{
    private readonly BatchSignal _room = new();
    private long _taken;

    /// <summary>The number of bytes that are currently acquired.</summary>
    public long Taken => Volatile.Read(ref _taken);

    /// <summary>Acquires all requested bytes if the limit has not been reached yet. The total may exceed the limit by less than one request, so a large message waits no longer than a small one.</summary>
    public bool TryTake(int bytes)
    {
        if (bytes == 0) return true;
        for (var taken = Taken; taken < max;)
        {
            var before = Interlocked.CompareExchange(ref _taken, taken + bytes, taken);
            if (before == taken) return true;
            taken = before;
        }
        return false;
    }

    /// <summary>Acquires bytes like <see cref="TryTake"/>, but waits while the limit is reached.</summary>
    public async ValueTask TakeAsync(int bytes, CancellationToken cancellationToken)
    {
        while (!TryTake(bytes))
        {
            var armed = _room.Arm();
            if (TryTake(bytes)) return;
            await armed.WaitAsync(cancellationToken);
        }
    }

    /// <summary>Releases acquired bytes and wakes any waiting callers.</summary>
    public void GiveBack(int bytes)
    {
        if (bytes == 0) return;
        Interlocked.Add(ref _taken, -bytes);
        _room.Raise();
    }
}
