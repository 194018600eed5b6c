using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using Membership.Bench.State.Etcd;

namespace Membership.Bench.State;

/// <summary>Three etcd members, and a client of each.</summary>
internal sealed class EtcdWriter(string parentFolder) : IDisposable
{
    private readonly EtcdCluster _cluster = new(3, parentFolder);
    private readonly GrpcChannel[] _channels = [.. Enumerable.Range(1, 3).Select(EtcdCluster.GetClientUrl).Select(GrpcChannel.ForAddress)];

    /// <summary>Returns a writer to the member that responds fastest, which is normally the leader.</summary>
    public async Task<WriteBatch> ConnectAsync()
    {
        var requests = Array.ConvertAll(
            Workload.Keys, static key =>
                new PutRequest { Key = ByteString.CopyFromUtf8(key), Value = ByteString.CopyFrom(Workload.Value) });
        List<(WriteBatch Write, double Latency)> members = [];
        foreach (var client in _channels.Select(static channel => new KV.KVClient(channel)))
        {
            await client.PutAsync(requests[0], new CallOptions(deadline: DateTime.UtcNow.AddMinutes(1)).WithWaitForReady());
            members.Add((WriteAsync, Workload.Median(await Workload.TimeAsync(WriteAsync, 1, TimeSpan.FromSeconds(1)))));

            Task WriteAsync(int count) => Task.WhenAll(requests.Take(count).Select(request => client.PutAsync(request).ResponseAsync));
        }

        return members.MinBy(static member => member.Latency).Write;
    }

    public void Dispose()
    {
        foreach (var channel in _channels) channel.Dispose();
        _cluster.Dispose();
    }
}
