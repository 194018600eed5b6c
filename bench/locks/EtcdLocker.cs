using System.Diagnostics;
using Google.Protobuf;
using Grpc.Net.Client;
using Membership.Bench.Locks.Etcd;

namespace Membership.Bench.Locks;

/// <summary>A client of etcd's lock service. Each client has its own lease.</summary>
internal sealed class EtcdLocker : ILocker
{
    private const long LeaseSeconds = 600;

    private readonly GrpcChannel _channel;
    private readonly Etcd.Lock.LockClient _locks;
    private long _lease;

    public EtcdLocker(string address) => _locks = new Etcd.Lock.LockClient(_channel = GrpcChannel.ForAddress(address));

    public async Task<TimeSpan> AcquireAndReleaseAsync(string name, CancellationToken cancellationToken)
    {
        if (_lease == 0)
            _lease = (await new Lease.LeaseClient(_channel)
                .LeaseGrantAsync(new LeaseGrantRequest { TTL = LeaseSeconds }, cancellationToken: cancellationToken)).ID;
        var began = Stopwatch.GetTimestamp();
        var taken = await _locks.LockAsync(
            new LockRequest { Name = ByteString.CopyFromUtf8(name), Lease = _lease }, cancellationToken: cancellationToken);
        var acquireTime = Stopwatch.GetElapsedTime(began);
        await _locks.UnlockAsync(new UnlockRequest { Key = taken.Key }, cancellationToken: CancellationToken.None);
        return acquireTime;
    }

    public ValueTask DisposeAsync()
    {
        _channel.Dispose();
        return ValueTask.CompletedTask;
    }
}
