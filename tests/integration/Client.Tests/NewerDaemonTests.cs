using Google.Protobuf;
using Google.Protobuf.Reflection;
using Grpc.Core;
using Membership.Grpc.Messages;
using Membership.Grpc.Server;
using Membership.V1;
using Xunit;

namespace Membership.Client.Tests;

/// <summary>
/// Tests forward compatibility with a newer daemon. The client reads the fields that it knows, skips the others and keeps its streams open.
/// </summary>
public sealed class NewerDaemonTests : IAsyncLifetime, IDisposable
{
    private const GroupReason UnknownReason = (GroupReason)99;
    private const DeliveryLevel UnknownLevel = (DeliveryLevel)77;
    private static readonly TimeSpan TestTimeout = TimeSpan.FromSeconds(20);

    private static readonly GetStatusResponse Status = new()
    {
        Cluster = "web",
        View = View(1),
        Nodes =
        {
            new NodeStatus
            {
                Node = 2,
                Name = "n2",
                State = NodeState.Member,
                Links = { new LinkStatus { Name = "A", State = LinkState.OneWay, RttUs = 180 } },
                Hears = { 1, 3 },
            },
        },
        Counters = { ["tokens"] = 5 },
        Quorate = true,
    };

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("newer-");
    private GrpcServer _server = null!;   // Set by InitializeAsync.
    private MembershipClient _client = null!;

    public async Task InitializeAsync()
    {
        string socket = Path.Combine(_folder.FullName, "api.sock");
        _server = await GrpcServer.StartAsync(
            new GrpcServerSettings { SocketPath = socket, Options = new GrpcServerOptions() }, endpoints =>
            {
                endpoints.MapGrpcService(new NewerMembershipService());
                endpoints.MapGrpcService(new NewerGroupService());
            }, CancellationToken.None);
        _client = MembershipClient.Create(new MembershipClientOptions { Endpoint = socket, ReconnectFor = TimeSpan.Zero });
    }

    public async Task DisposeAsync()
    {
        await _client.DisposeAsync();
        await _server.DisposeAsync();
    }

    public void Dispose() => _folder.Delete(recursive: true);

    [Fact]
    public void Unknown_fields_at_every_depth_do_not_affect_known_fields()
    {
        var read = GetStatusResponse.Parser.ParseFrom(UnknownFieldInjector.SerializeWithUnknownFields(Status));

        Assert.Equal(Json(Status), Json(read));
        Assert.NotEqual(Status.CalculateSize(), read.CalculateSize());   // Proves that the unknown fields were present.
    }

    [Fact]
    public async Task Status_with_unknown_fields_is_parsed()
    {
        Assert.Equal(Json(Status), Json(await _client.GetStatusAsync()));
    }

    [Fact]
    public async Task View_watch_continues_across_responses_with_unknown_fields()
    {
        await using var views = _client.WatchViewsAsync().GetAsyncEnumerator();

        foreach (ulong revision in new ulong[] { 1, 2, 3 })
        {
            Assert.True(await views.MoveNextAsync().AsTask().WaitAsync(TestTimeout));
            Assert.Equal(Json(View(revision)), Json(views.Current));
        }
    }

    [Fact]
    public async Task Group_tolerates_an_unknown_event_kind_reason_and_delivery_level()
    {
        await using var group = await _client.JoinAsync("orders").WaitAsync(TestTimeout);

        var seen = await GroupUpdateReader.ReadAsync(group, 2, TestTimeout);

        var joined = Assert.IsType<GroupUpdate.MembersChanged>(seen[0]);
        Assert.Equal((UnknownReason, group.Self), (joined.Reason, Assert.Single(joined.Joined)));
        var message = Assert.IsType<GroupUpdate.Message>(seen[1]);
        Assert.Equal((UnknownLevel, "still here"), (message.Level, message.Text));
        await group.SendAsync("a"u8.ToArray()).WaitAsync(TestTimeout);
    }

    private static View View(ulong revision) => new()
    {
        Id = $"1.{revision:x}.9f3c51d0",
        Number = revision,
        Revision = revision,
        Members = { new ViewMember { Node = 1, Name = "n1", Boot = "00000000000000a1" } },
    };

    private static string Json(IMessage message) => JsonFormatter.Default.Format(message);   // The JSON contains only known fields.

    private sealed class NewerMembershipService : MembershipService.MembershipServiceBase
    {
        public override Task<GetStatusResponse> GetStatus(GetStatusRequest request, ServerCallContext context) =>
            Task.FromResult(UnknownFieldInjector.WithUnknownFields(Status));

        public override async Task WatchViews(
            WatchViewsRequest request, IServerStreamWriter<WatchViewsResponse> responseStream, ServerCallContext context)
        {
            await responseStream.WriteAsync(UnknownFieldInjector.WithUnknownFields(new WatchViewsResponse { Boot = "00000000000000a1" }));
            for (ulong revision = 1; revision <= 3; revision++)
                await responseStream.WriteAsync(UnknownFieldInjector.WithUnknownFields(new WatchViewsResponse { View = View(revision) }));
        }
    }

    private sealed class NewerGroupService : GroupService.GroupServiceBase
    {
        private static readonly GroupMember Self = new() { Node = 1, Pid = 7, Session = 1 };

        public override async Task Session(
            IAsyncStreamReader<GroupRequest> requestStream, IServerStreamWriter<GroupResponse> responseStream, ServerCallContext context)
        {
            while (await requestStream.MoveNext(context.CancellationToken))
            {
                foreach (var response in CreateResponses(requestStream.Current))
                    await responseStream.WriteAsync(
                        UnknownFieldInjector.WithUnknownFields(new GroupResponse { Events = { response } }), context.CancellationToken);
            }
        }

        private static GroupEvent[] CreateResponses(GroupRequest request) => request.RequestCase switch
        {
            GroupRequest.RequestOneofCase.Open =>
                [new GroupEvent { Opened = new SessionOpened { Self = Self, Boot = "00000000000000a1" } }],
            GroupRequest.RequestOneofCase.Join =>
            [
                new GroupEvent
                {
                    Position = 1,
                    Membership = new GroupMembership { Handle = 1, Members = { Self }, Joined = { Self }, Reason = UnknownReason },
                },
                new GroupEvent { TNs = 5 },   // An event of a kind that this client does not know.
                new GroupEvent
                {
                    Position = 2,
                    Message = new GroupMessage
                    {
                        Handle = 1,
                        Sender = Self,
                        Level = UnknownLevel,
                        Payload = ByteString.CopyFromUtf8("still here"),
                    },
                },
            ],
            GroupRequest.RequestOneofCase.Send =>
                [new GroupEvent { Receipts = new SendReceipts { Receipts = { new Receipt { Counter = 1 } } } }],
            GroupRequest.RequestOneofCase.Leave =>
            [
                new GroupEvent
                {
                    Position = 3,
                    Membership = new GroupMembership { Handle = 1, Left = { Self }, Reason = GroupReason.Leave },
                },
            ],
            _ => [],
        };
    }
}

/// <summary>Builds messages as a newer daemon would send them, with unknown fields of all wire types at every nesting depth.</summary>
internal static class UnknownFieldInjector
{
    private const int FirstUnknownField = 1000;

    public static T WithUnknownFields<T>(T message)
        where T : IMessage, new()
    {
        var response = new T();
        response.MergeFrom(SerializeWithUnknownFields(message));   // Parsing preserves unknown fields.
        return response;
    }

    public static byte[] SerializeWithUnknownFields(IMessage message) =>
        SerializeWithUnknownFields(message.ToByteArray(), message.Descriptor);

    private static byte[] SerializeWithUnknownFields(ReadOnlySpan<byte> message, MessageDescriptor descriptor)
    {
        using var bytes = new MemoryStream();
        using var output = new CodedOutputStream(bytes);
        var fields = new WireReader(message);
        for (int left = fields.Left; fields.Next(); left = fields.Left)
        {
            if (fields.IsBytes && descriptor.FindFieldByNumber(fields.Field) is { FieldType: FieldType.Message } inner)
            {
                output.WriteTag(fields.Field, WireFormat.WireType.LengthDelimited);
                output.WriteBytes(ByteString.CopyFrom(SerializeWithUnknownFields(fields.Bytes, inner.MessageType)));
                continue;
            }
            output.Flush();
            bytes.Write(message.Slice(message.Length - left, left - fields.Left));
        }
        output.WriteTag(FirstUnknownField, WireFormat.WireType.Varint);
        output.WriteUInt64(ulong.MaxValue);
        output.WriteTag(FirstUnknownField + 1, WireFormat.WireType.Fixed64);
        output.WriteFixed64(1);
        output.WriteTag(FirstUnknownField + 2, WireFormat.WireType.LengthDelimited);
        output.WriteString("of a later version");
        output.WriteTag(FirstUnknownField + 3, WireFormat.WireType.Fixed32);
        output.WriteFixed32(1);
        output.Flush();
        return bytes.ToArray();
    }
}
