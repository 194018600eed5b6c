using System.Diagnostics;
using Google.Protobuf;
using Grpc.Core;
using Membership.V1;

namespace Membership.Testing;

/// <summary>A parked copy on the simulated disks of one or two nodes.</summary>
internal sealed record TestParkedCopy(string State, IReadOnlyList<ByteString> Chunks, IReadOnlyList<int> Nodes)
{
    /// <summary>In real time, like the lifetimes of a replica's entries.</summary>
    public long ParkedAt { get; init; } = Stopwatch.GetTimestamp();
}

/// <summary>The parking service of one test node. Its stop counts as a restart, so it asks no replica to park.</summary>
internal sealed class InMemoryParkingService(TestNode node) : ParkingService.ParkingServiceBase
{
    public override async Task ParkCopy(
        IAsyncStreamReader<ParkCopyRequest> requestStream, IServerStreamWriter<ParkCopyResponse> responseStream, ServerCallContext context)
    {
        List<ParkCopyRequest> requests = [];
        while (requests is not [_, .., { Data.IsEmpty: true }])
        {
            if (!await requestStream.MoveNext(context.CancellationToken).ConfigureAwait(false)) return;
            requests.Add(requestStream.Current);
        }
        lock (node.World.Gate)
        {
            int[] holders = [.. node.Members.Prepend(node.Id.Value).Distinct().Take(2)];
            node.World.ParkedCopies[requests[0].Replica] = new(requests[0].State, [.. requests.Skip(1).Select(each => each.Data)], holders);
        }
        await responseStream.WriteAsync(new ParkCopyResponse(), context.CancellationToken).ConfigureAwait(false);
    }

    public override Task<ListParkedCopiesResponse> ListParkedCopies(ListParkedCopiesRequest request, ServerCallContext context)
    {
        lock (node.World.Gate)
        {
            var copies = node.World.ParkedCopies.Where(each => request.State.Length == 0 || each.Value.State == request.State)
                .Select(each => new ParkedCopy
                {
                    State = each.Value.State,
                    Replica = each.Key,
                    Nodes = { each.Value.Nodes.Intersect(node.Members).Select(static holder => $"n{holder}") },
                });
            return Task.FromResult(new ListParkedCopiesResponse
            {
                Copies = { copies.Where(static copy => copy.Nodes.Count > 0) },
                Complete = node.Members.Count == node.World.Nodes.Count,
            });
        }
    }

    public override async Task LoadParkedCopy(
        LoadParkedCopyRequest request, IServerStreamWriter<LoadParkedCopyResponse> responseStream, ServerCallContext context)
    {
        TestParkedCopy copy;
        lock (node.World.Gate) copy = node.World.ParkedCopies[request.Replica];
        long age = (long)Stopwatch.GetElapsedTime(copy.ParkedAt).TotalMilliseconds;
        foreach (var chunk in copy.Chunks)
            await responseStream.WriteAsync(new() { Data = chunk, AgeMs = age }, context.CancellationToken).ConfigureAwait(false);
    }

    public override async Task WatchDaemonStop(
        WatchDaemonStopRequest request, IServerStreamWriter<WatchDaemonStopResponse> responseStream, ServerCallContext context)
    {
        await responseStream.WriteAsync(new WatchDaemonStopResponse(), context.CancellationToken).ConfigureAwait(false);
        await Task.Delay(Timeout.Infinite, context.CancellationToken).ConfigureAwait(false);
    }
}
