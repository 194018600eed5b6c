using System.Net.Sockets;
using Google.Protobuf;
using Grpc.Net.Client;
using Xunit.Abstractions;

namespace Membership.Daemon.Tests.Groups;

/// <summary>Measures the memory that the daemon uses for clients that do not read. The measurement covers the whole process, so no other test may run at the same time.</summary>
[Collection(AloneCollection.Name)]
public sealed class SlowClientMemoryTests(ITestOutputHelper output)
{
    [Fact]
    public async Task A_hundred_clients_that_do_not_read_cost_less_than_sixty_four_mebibytes()
    {
        const int Deaf = 100, Messages = 30_000;
        await using var daemons = await TestDaemons.StartAsync(1);
        await using var good = await TestSession.OpenAsync(daemons[0]);
        await good.JoinAsync("g");
        await good.UntilMembersAsync(1);
        await SendAllAsync(good, Messages);   // fill the log before taking the baseline
        var before = GC.GetTotalMemory(forceFullCollection: true);
        var sessions = new List<TestSession>();
        for (var i = 0; i < Deaf; i++)
        {
            sessions.Add(await TestSession.OpenAsync(daemons[0], window: uint.MaxValue, channel: Narrow(daemons[0].Socket)));
            await sessions[^1].JoinAsync("g");
        }
        await good.UntilMembersAsync(Deaf + 1);

        await SendAllAsync(good, Messages);

        var more = GC.GetTotalMemory(forceFullCollection: true) - before;
        output.WriteLine($"Memory grew by {more / 1048576.0:F1} MiB with {Deaf} clients, including the clients' own buffers in this process");
        Assert.InRange(more, long.MinValue, 64L * 1024 * 1024);
        foreach (var session in sessions) await session.DisposeAsync();
    }

    // Opens a channel with the smallest buffers that HTTP/2 allows, because the client's memory is measured too.
    private static GrpcChannel Narrow(string path) => GrpcChannel.ForAddress("http://localhost", new GrpcChannelOptions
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

    private static async Task SendAllAsync(TestSession session, int count)
    {
        for (var sent = 0; sent < count; sent += 500)
        {
            await session.SendAsync(Enumerable.Range(0, 500).Select(_ => ByteString.CopyFrom(new byte[1024])));
            for (var got = 0; got < 500; got++) await session.NextMessageAsync();
        }
    }
}
