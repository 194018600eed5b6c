using Membership.Client.Replicas;

namespace Membership.Partitions.Replicas;

/// <summary>The threads of an application that read a cache through the real <see cref="FreshReads"/>.</summary>
internal sealed class ModelReader(ModelReplica replica, Func<long> now, Action<Action<ReplicaHistory>> report)
{
    public const int Keys = 3;

    private readonly List<(object Read, Func<long, bool> IsFresh)> _waiting = [];
    private readonly HashSet<(ReplicaEpoch Epoch, long Write)> _thrown = [];

    public FreshReads Reads { get; } = new(static command => (int)(BitConverter.ToInt64(command) % Keys));

    public int Waiting => _waiting.Count;

    public void Read(int key)
    {
        var read = new object();
        report(history => history.Acknowledged.OnReadBegun(read, key));
        if (Reads.IsFresh(key, now())) Complete(read);
        else _waiting.Add((read, Reads.BeginRead(key)));
        CompleteReads();
    }

    /// <summary>The lease lasts as long as it would on the slowest clock.</summary>
    public void OnLeaseRead(ReplicaRecord record, long startedAt) => replica.Feed(core =>
    {
        if (core.OnLeaseRead(record)) Reads.OnLease(startedAt + (long)(ReplicaLimits.ReadLease.TotalMilliseconds * 1.2));
    });

    public void OnApplied(long write, bool hasThrown, bool isOwn)
    {
        var written = new AcknowledgedWrites.Write(write, replica.Core.Followed.Epoch, replica.Applied.Count);
        if (hasThrown) _thrown.Add((written.Epoch, write));
        else if (isOwn) report(history => history.Acknowledged.OnWritten((int)(write % Keys), written));
    }

    public void CompleteReads() => _waiting.RemoveAll(waiting => waiting.IsFresh(now()) && Complete(waiting.Read));

    // A replica that drops all others before they have compared its exception keeps its state, so only the same epoch counts (R9).
    private bool Complete(object read)
    {
        var (epoch, count) = (replica.Core.Followed.Epoch, replica.Applied.Count);
        report(history => history.Acknowledged.OnReadEnded(
            read, epoch.Generation.Number, count, write => write.Epoch == epoch && _thrown.Contains((epoch, write.Value))));
        return true;
    }
}
