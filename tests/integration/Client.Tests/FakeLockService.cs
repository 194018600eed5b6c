using System.Threading.Channels;
using Grpc.Core;
using Membership.V1;

namespace Membership.Client.Tests;

/// <summary>A fake lock service. The test acts as the daemon for each lock session.</summary>
internal sealed class FakeLockService : LockService.LockServiceBase
{
    private int _sessionCount;

    /// <summary>Yields each session once its first request has arrived.</summary>
    public Channel<FakeLockSession> Calls { get; } = Channel.CreateUnbounded<FakeLockSession>();

    /// <summary>The daemon's name, which appears in the names of its sessions.</summary>
    public string DaemonName { get; set; } = "a";

    /// <summary>The lease duration that the next session grants to renewal requests.</summary>
    public TimeSpan LeaseDuration { get; set; } = TimeSpan.FromMinutes(1);

    public override async Task Hold(
        IAsyncStreamReader<HoldRequest> requestStream, IServerStreamWriter<HoldResponse> responseStream, ServerCallContext context)
    {
        using var call = new FakeLockSession(responseStream) { LeaseDuration = LeaseDuration };
        await call.WriteAsync(new HoldResponse
        {
            Opened = new LockOpened { Session = $"session {Interlocked.Increment(ref _sessionCount)} of {DaemonName}" },
        });
        var reading = ReadAsync(requestStream, call, context.CancellationToken);
        await Task.WhenAny(reading, call.Aborted);
        if (call.Aborted.IsCompleted) throw new RpcException(new Status(StatusCode.Aborted, "the locks of this client are lost"));
        await reading;
    }

    private async Task ReadAsync(IAsyncStreamReader<HoldRequest> requests, FakeLockSession call, CancellationToken cancellationToken)
    {
        try
        {
            var isFirst = true;
            while (await requests.MoveNext(cancellationToken) && requests.Current.Close is null)
            {
                if (requests.Current.Hello is not null) continue;   // a daemon does not answer it
                if (isFirst) Calls.Writer.TryWrite(call);
                isFirst = false;
                await call.HandleRequestAsync(requests.Current);
            }

            call.OnClosed(isGraceful: true);
            call.Complete();
        }
        finally
        {
            call.OnClosed(isGraceful: false);   // Takes effect only if the read failed; otherwise the result is already set.
        }
    }
}

/// <summary>The daemon's side of one client's lock session.</summary>
internal sealed class FakeLockSession(IServerStreamWriter<HoldResponse> responses)
    : FakeLeaseRenewingCall<HoldRequest, HoldResponse>(responses)
{
    private readonly TaskCompletionSource _aborted = new(TaskCreationOptions.RunContinuationsAsynchronously);

    private readonly TaskCompletionSource<bool> _closed = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public Task Aborted => _aborted.Task;

    /// <summary>
    /// Waits until the client ends the call. Returns true for a graceful close, after which a daemon releases the locks at once.
    /// </summary>
    public Task<bool> WaitForCloseAsync() => _closed.Task.WaitAsync(TimeSpan.FromSeconds(20));

    public void OnClosed(bool isGraceful) => _closed.TrySetResult(isGraceful);

    /// <summary>Aborts the session, so that the client loses its locks.</summary>
    public void Abort() => _aborted.TrySetResult();

    public Task GrantAsync(HoldRequest request, ulong token, uint takings = 0) =>
        WriteAsync(new HoldResponse
        {
            Granted = new LockGranted { Request = request.Acquire.Request, Mode = request.Acquire.Mode, Token = token, Takings = takings },
        });

    public Task RejectAsync(HoldRequest request, LockRefusal reason) =>
        WriteAsync(new HoldResponse
        {
            Refused = new LockRefused
            {
                Request = request.Acquire?.Request ?? request.Write.Request,
                Reason = reason,
                Message = "rejected by the test",
            },
        });

    public Task NotifyWantedAsync(HoldRequest request) =>
        WriteAsync(new HoldResponse { Wanted = new LockWanted { Request = request.Acquire.Request, Mode = LockMode.Exclusive } });

    public async Task HandleRequestAsync(HoldRequest request)
    {
        if (request.Ask is not { } renewal) Enqueue(request);
        else if (LeaseDuration is { } duration) await GrantLeaseAsync(renewal.Sent, duration);
    }

    /// <summary>Grants a lease of the given duration, counted from the timestamp at which the renewal request was sent.</summary>
    public Task GrantLeaseAsync(ulong sent, TimeSpan duration) =>
        WriteAsync(new HoldResponse { Time = new LockTime { Sent = sent, RunMs = (uint)duration.TotalMilliseconds } });
}
