using System.Threading.Channels;
using Grpc.Core;
using Membership.V1;

namespace Membership.Client.Tests;

/// <summary>A fake lock service. The test acts as the daemon for each lock session.</summary>
internal sealed class FakeLocks : LockService.LockServiceBase
{
    private int _sessions;

    /// <summary>Yields each session once its first request has arrived.</summary>
    public Channel<LockCall> Programs { get; } = Channel.CreateUnbounded<LockCall>();

    /// <summary>The daemon's name, which appears in the names of its sessions.</summary>
    public string Name { get; set; } = "a";

    /// <summary>The lease duration that the next session grants to renewal requests.</summary>
    public TimeSpan Time { get; set; } = TimeSpan.FromMinutes(1);

    public override async Task Hold(IAsyncStreamReader<HoldRequest> requestStream, IServerStreamWriter<HoldResponse> responseStream, ServerCallContext context)
    {
        using var call = new LockCall(responseStream) { Time = Time };
        await call.WriteAsync(new HoldResponse { Opened = new LockOpened { Session = $"session {Interlocked.Increment(ref _sessions)} of {Name}" } });
        var reading = ReadAsync(requestStream, call, context.CancellationToken);
        await Task.WhenAny(reading, call.Broken);
        if (call.Broken.IsCompleted) throw new RpcException(new Status(StatusCode.Aborted, "the locks of this client are lost"));
        await reading;
    }

    private async Task ReadAsync(IAsyncStreamReader<HoldRequest> requests, LockCall call, CancellationToken cancellationToken)
    {
        try
        {
            for (var isFirst = true; await requests.MoveNext(cancellationToken); isFirst = false)
            {
                if (isFirst) Programs.Writer.TryWrite(call);
                await call.TakeAsync(requests.Current);
            }

            call.Leave(isInOrder: true);
            call.End();
        }
        finally
        {
            call.Leave(isInOrder: false);   // Takes effect only if the read failed; otherwise the result is already set.
        }
    }
}

/// <summary>The daemon's side of one client's lock session.</summary>
internal sealed class LockCall(IServerStreamWriter<HoldResponse> responses) : FakeCall<HoldRequest, HoldResponse>(responses)
{
    private readonly TaskCompletionSource _broken = new(TaskCreationOptions.RunContinuationsAsynchronously);

    private readonly TaskCompletionSource<bool> _gone = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public Task Broken => _broken.Task;

    /// <summary>Waits until the client ends the call. Returns true for a graceful close, after which a daemon releases the locks at once.</summary>
    public Task<bool> GoneAsync() => _gone.Task.WaitAsync(TimeSpan.FromSeconds(20));

    public void Leave(bool isInOrder) => _gone.TrySetResult(isInOrder);

    /// <summary>Aborts the session, so that the client loses its locks.</summary>
    public void Break() => _broken.TrySetResult();

    public Task GrantAsync(HoldRequest asked, ulong token, uint takings = 0) =>
        WriteAsync(new HoldResponse { Granted = new LockGranted { Request = asked.Acquire.Request, Mode = asked.Acquire.Mode, Token = token, Takings = takings } });

    public Task RefuseAsync(HoldRequest asked, LockRefusal reason) => WriteAsync(new HoldResponse { Refused = new LockRefused { Request = asked.Acquire?.Request ?? asked.Write.Request, Reason = reason, Message = "rejected by the test" } });

    public Task WantAsync(HoldRequest asked) => WriteAsync(new HoldResponse { Wanted = new LockWanted { Request = asked.Acquire.Request, Mode = LockMode.Exclusive } });

    public async Task TakeAsync(HoldRequest request)
    {
        if (request.Ask is not { } ask) Keep(request);
        else if (Time is { } time) await GiveTimeAsync(ask.Sent, time);
    }

    /// <summary>Grants a lease of the given duration, counted from the timestamp at which the renewal request was sent.</summary>
    public Task GiveTimeAsync(ulong sent, TimeSpan time) => WriteAsync(new HoldResponse { Time = new LockTime { Sent = sent, RunMs = (uint)time.TotalMilliseconds } });
}
