using Google.Protobuf;
using Grpc.Core;
using Membership.Grpc.Tests.Protos;
using Xunit;

namespace Membership.Grpc.Tests;

/// <summary>A write that is in progress when the server ends the call must fail, because callers wait for their writers.</summary>
public sealed class BlockedWriteTests
{
    private static readonly TimeSpan WaitLimit = TimeSpan.FromSeconds(20);

    [Fact]
    public async Task Writer_ends_when_the_server_ends_the_call_in_the_middle_of_a_message()
    {
        await using var server = await TestGrpcServer.StartAsync();
        var client = server.CreateClient();
        var large = new Order { Payload = ByteString.CopyFrom(new byte[3 << 20]) };

        // The end must arrive while the write is between two frames, which only some of the calls achieve.
        for (int round = 0; round < 300; round++)
        {
            using var call = client.Talk();
            await call.RequestStream.WriteAsync(new Order());
            Assert.True(await call.ResponseStream.MoveNext(CancellationToken.None));
            await call.RequestStream.WriteAsync(new Order { Text = TestGrpcService.ExitWithPendingRead });
            var writing = Task.Run(async () =>
            {
                while (true) await call.RequestStream.WriteAsync(large);
            });

            var ended = await Assert.ThrowsAsync<RpcException>(() => call.ResponseStream.MoveNext(CancellationToken.None));

            Assert.Equal(StatusCode.Aborted, ended.StatusCode);
            await Assert.ThrowsAsync<RpcException>(() => writing.WaitAsync(WaitLimit));
        }
    }
}
