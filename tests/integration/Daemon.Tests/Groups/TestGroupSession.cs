using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using Proto = Membership.V1;

namespace Membership.Daemon.Tests.Groups;

/// <summary>A test client's group session, with its own connection to the daemon.</summary>
internal sealed class TestGroupSession : IAsyncDisposable
{
    private readonly GrpcChannel _channel;
    private readonly AsyncDuplexStreamingCall<Proto.GroupRequest, Proto.GroupResponse> _call;
    private readonly Queue<Proto.GroupEvent> _events = new();
    private TestFastPathClient? _fastPath;

    private TestGroupSession(GrpcChannel channel, AsyncDuplexStreamingCall<Proto.GroupRequest, Proto.GroupResponse> call) =>
        (_channel, _call) = (channel, call);

    public Proto.GroupMember Self { get; private set; } = new();

    public Proto.SessionOpened OpenedResponse { get; private set; } = new();

    /// <summary>Whether the session grants flow-control credit for every event that it receives.</summary>
    public bool GrantsFlowControlCredit { get; init; } = true;

    public static async Task<TestGroupSession> OpenAsync(
        InProcessDaemon daemon,
        uint window = 0,
        bool givesCredit = true,
        GrpcChannel? channel = null,
        bool usesFastPath = false,
        bool readsRuns = false,
        uint pid = 0)
    {
        channel ??= daemon.OpenChannel();
        var session = new TestGroupSession(channel, daemon.CreateGroupClient(channel).Session()) { GrantsFlowControlCredit = givesCredit };
        await session.WriteRequestAsync(new Proto.GroupRequest
        {
            Open = new Proto.OpenSession { Name = "test", WindowBytes = window, Lane = usesFastPath, Runs = readsRuns, Pid = pid },
        });
        session.OpenedResponse = (await session.NextEventAsync()).Opened;
        session.Self = session.OpenedResponse.Self;
        Assert.Equal(usesFastPath, !session.OpenedResponse.Lane.IsEmpty);
        if (usesFastPath)
            session._fastPath = await TestFastPathClient.ConnectAsync(daemon, session.OpenedResponse.Lane)
                ?? throw new InvalidOperationException("the daemon rejected the fast-path ticket that it issued");
        return session;
    }

    public async Task WriteRequestAsync(Proto.GroupRequest request)
    {
        try
        {
            await (_fastPath?.WriteAsync(request) ?? _call.RequestStream.WriteAsync(request)).WaitAsync(InProcessCluster.WaitTimeout);
        }
        catch (IOException ended)
        {
            throw new InvalidOperationException("the session has ended", ended);
        }
    }

    public Task JoinAsync(string group, uint handle = 1, bool withoutOwn = false) =>
        WriteRequestAsync(
            new Proto.GroupRequest { Join = new Proto.JoinGroup { Handle = handle, Group = group, WithoutOwn = withoutOwn } });

    public Task LeaveAsync(uint handle = 1) =>
        WriteRequestAsync(new Proto.GroupRequest { Leave = new Proto.LeaveGroup { Handle = handle } });

    public Task SendAsync(string text, uint handle = 1) => SendAsync([ByteString.CopyFromUtf8(text)], handle);

    public Task SendAsync(
        IEnumerable<ByteString> payloads,
        uint handle = 1,
        bool withoutReceipts = false,
        Proto.DeliveryLevel level = Proto.DeliveryLevel.Agreed) =>
        WriteRequestAsync(new Proto.GroupRequest
        {
            Send = new Proto.SendToGroup { Handle = handle, Payloads = { payloads }, WithoutReceipts = withoutReceipts, Level = level },
        });

    public Task CompleteAsync() => _fastPath?.WriteAsync(new Proto.GroupRequest()) ?? _call.RequestStream.CompleteAsync();

    /// <summary>Reads the next event. Throws if the stream has ended.</summary>
    public async Task<Proto.GroupEvent> NextEventAsync() =>
        await NextEventOrNullAsync() ?? throw new InvalidOperationException("the stream ended");

    /// <summary>Reads the next event, or returns null if the stream has ended.</summary>
    public async Task<Proto.GroupEvent?> NextEventOrNullAsync()
    {
        while (_events.Count == 0)
        {
            if (await ReadResponseAsync() is not { } response) return null;
            foreach (var groupEvent in response.Events) _events.Enqueue(groupEvent);
            var bytes = response.Events.Where(e => e.Position > 0).Sum(e => e.CalculateSize());
            if (GrantsFlowControlCredit && bytes > 0)
                await WriteRequestAsync(new Proto.GroupRequest { Credit = new Proto.Credit { Bytes = (ulong)bytes } });
        }
        return _events.Dequeue();
    }

    /// <summary>Reads the next event of the given kind, and skips all others.</summary>
    public async Task<Proto.GroupEvent> NextEventAsync(Proto.GroupEvent.EventOneofCase kind)
    {
        while (true)
        {
            var groupEvent = await NextEventAsync();
            if (groupEvent.EventCase == kind) return groupEvent;
        }
    }

    public async Task<Proto.GroupMembership> NextMembershipAsync() =>
        (await NextEventAsync(Proto.GroupEvent.EventOneofCase.Membership)).Membership;

    public async Task<Proto.GroupMessage> NextMessageAsync() => (await NextEventAsync(Proto.GroupEvent.EventOneofCase.Message)).Message;

    public async Task<Proto.GroupRefused> NextRejectionAsync() => (await NextEventAsync(Proto.GroupEvent.EventOneofCase.Refused)).Refused;

    /// <summary>Reads events until a membership change with the given number of members arrives.</summary>
    public async Task<Proto.GroupMembership> WaitForMemberCountAsync(int count)
    {
        while (true)
        {
            var change = await NextMembershipAsync();
            if (change.Members.Count == count) return change;
        }
    }

    /// <summary>Reads at least the given number of receipts, and skips all other events.</summary>
    public async Task<List<Proto.Receipt>> ReadReceiptsAsync(int count)
    {
        List<Proto.Receipt> receipts = [];
        while (receipts.Count < count)
            receipts.AddRange((await NextEventAsync(Proto.GroupEvent.EventOneofCase.Receipts)).Receipts.Receipts);
        return receipts;
    }

    /// <summary>Closes the connection abruptly, without leaving any group, as a crashed process would.</summary>
    public async ValueTask DisposeAsync()
    {
        _call.Dispose();
        _channel.Dispose();
        if (_fastPath is { } fastPath) await fastPath.DisposeAsync();
    }

    private async Task<Proto.GroupResponse?> ReadResponseAsync()
    {
        if (_fastPath is { } fastPath && await fastPath.NextResponseAsync() is { } response) return response;
        return await _call.ResponseStream.MoveNext(CancellationToken.None).WaitAsync(InProcessCluster.WaitTimeout)
            ? _call.ResponseStream.Current
            : null;
    }
}
