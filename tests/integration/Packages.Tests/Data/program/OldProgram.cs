// Compiled once, with the packages of commit 6c4d0cd: README.md. Prints what it sees of a daemon, one fact a line.
using System.Net.Sockets;
using Google.Rpc;
using Grpc.Core;
using Grpc.Net.Client;
using Membership.Client;
using Membership.V1;

var socketPath = args[0];

// The SDK.
await using var client = MembershipClient.Create(new MembershipClientOptions { Endpoint = $"unix://{socketPath}" });
var quorum = await client.GetQuorumAsync();
Console.WriteLine($"quorate: {quorum.Quorate}");
await using (var group = await client.JoinAsync("old"))
{
    await group.SendAsync("hello"u8.ToArray(), DeliveryLevel.Safe);
    await foreach (var update in group.ReadAllAsync())
    {
        if (update is not GroupUpdate.Message message) continue;
        Console.WriteLine($"message: {message.Text}");
        break;
    }
}

// A generated client over a channel of its own: a call, a stream, a refusal.
var handler = new SocketsHttpHandler
{
    ConnectCallback = async (_, cancellationToken) =>
    {
        var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        await socket.ConnectAsync(new UnixDomainSocketEndPoint(socketPath), cancellationToken);
        return new NetworkStream(socket, ownsSocket: true);
    },
};
using var channel = GrpcChannel.ForAddress("http://localhost", new GrpcChannelOptions { HttpHandler = handler, DisposeHttpClient = true });
var membership = new MembershipService.MembershipServiceClient(channel);
var status = await membership.GetStatusAsync(new GetStatusRequest(), deadline: DateTime.UtcNow.AddSeconds(10));
Console.WriteLine($"members: {status.View.Members.Count}");
using (var views = membership.WatchViews(new WatchViewsRequest()))
{
    await foreach (var change in views.ResponseStream.ReadAllAsync())
    {
        Console.WriteLine($"view of: {change.View.Members.Count}");
        break;
    }
}
try
{
    await new GroupService.GroupServiceClient(channel).GetGroupAsync(new GetGroupRequest { Group = "nobody" }, new Metadata { { "note", "old" } });
}
catch (RpcException refused) when (refused.StatusCode == StatusCode.NotFound)
{
    var details = Google.Rpc.Status.Parser.ParseFrom(refused.Trailers.GetValueBytes("grpc-status-details-bin"));
    Console.WriteLine($"refused: {refused.Status.StatusCode} {details.Details[0].Unpack<ErrorInfo>().Reason}");
}

// The SDK's own failures.
try
{
    await using var nobody = MembershipClient.Create(new MembershipClientOptions { Endpoint = $"unix://{socketPath}.none" });
    await nobody.GetStatusAsync();
}
catch (MembershipException failure)
{
    Console.WriteLine($"failed: {failure.Reason}, caused by {failure.InnerException?.GetType().FullName}");
}
