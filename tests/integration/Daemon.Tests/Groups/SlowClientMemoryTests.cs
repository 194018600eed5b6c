using System.Net.Sockets;
using Google.Protobuf;
using Grpc.Net.Client;
using Xunit.Abstractions;

namespace Membership.Daemon.Tests.Groups;

/// <summary>
/// Measures the memory that the daemon uses for clients that do not read. The measurement covers the whole process, so no other test may
/// run at the same time.
/// </summary>
[Collection(NonParallelCollection.Name)]
[Trait("Depth", "daemons")]
public sealed class SlowClientMemoryTests(ITestOutputHelper output)
{
    [Fact]
    public async Task Hundred_clients_that_do_not_read_use_less_than_64_MiB()
    {
        const int StalledClients = 100, Messages = 30_000;
        await using var daemons = await InProcessCluster.StartAsync(1);
        await using var readingSession = await TestGroupSession.OpenAsync(daemons[0]);
        await readingSession.JoinAsync("g");
        await readingSession.WaitForMemberCountAsync(1);
        await SendAllAsync(readingSession, Messages);   // fill the log before taking the baseline
        var before = GC.GetTotalMemory(forceFullCollection: true);
        var sessions = new List<TestGroupSession>();
        for (var i = 0; i < StalledClients; i++)
        {
            sessions.Add(
                await TestGroupSession.OpenAsync(daemons[0], window: uint.MaxValue, channel: OpenSmallWindowChannel(daemons[0].Socket)));
            await sessions[^1].JoinAsync("g");
        }
        await readingSession.WaitForMemberCountAsync(StalledClients + 1);

        await SendAllAsync(readingSession, Messages);

        var growthBytes = GC.GetTotalMemory(forceFullCollection: true) - before;
        output.WriteLine(
            $"Memory grew by {growthBytes / 1048576.0:F1} MiB with {StalledClients} clients, including the clients' own buffers in "
            + $"this process");
        Assert.InRange(growthBytes, long.MinValue, 64L * 1024 * 1024);
        foreach (var session in sessions) await session.DisposeAsync();
    }

    // Opens a channel with the smallest buffers that HTTP/2 allows, because the client's memory is measured too.
    private static GrpcChannel OpenSmallWindowChannel(string path) => GrpcChannel.ForAddress("http://localhost", new GrpcChannelOptions
    {
        DisposeHttpClient = true,
        HttpHandler = new SocketsHttpHandler
        {
            InitialHttp2StreamWindowSize = 64 * 1024,
            ConnectCallback = async (_, cancellationToken) =>
            {
                var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
                await socket.ConnectAsync(new UnixDomainSocketEndPoint(path), cancellationToken);
                return new NetworkStream(socket, ownsSocket: true);
            },
        },
    });

    private static async Task SendAllAsync(TestGroupSession session, int count)
    {
        for (var sent = 0; sent < count; sent += 500)
        {
            await session.SendAsync(Enumerable.Range(0, 500).Select(_ => ByteString.CopyFrom(new byte[1024])));
            for (var received = 0; received < 500; received++) await session.NextMessageAsync();
        }
    }
}
