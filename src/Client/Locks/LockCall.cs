using System.Security;
using Grpc.Core;
using Membership.V1;

namespace Membership.Client;

/// <summary>One <c>LockService.Hold</c> call. Sends the session's requests, renews its lease and dispatches the responses.</summary>
internal sealed class LockCall
{
    private const string Operation = "Holding locks";

    private readonly LockSession _session;
    private readonly MembershipClientOptions _options;
    private readonly LaneAddress? _lanes;
    private readonly TimeSpan _pause;
    private readonly AsyncDuplexStreamingCall<HoldRequest, HoldResponse> _call;
    private readonly LockWriter _writer;
    private volatile Lane? _lane;   // The fast-path socket, or null to use the gRPC call.
    private volatile bool _isDropped;

    /// <param name="service">The daemon's lock service.</param>
    /// <param name="session">The session that owns this call.</param>
    /// <param name="options">The session's options.</param>
    /// <param name="lanes">The daemon's fast-path address, if it has one.</param>
    /// <param name="moves">Whether the session can migrate to another node.</param>
    /// <param name="pause">The delay before a failure to reach the daemon is reported.</param>
    public LockCall(LockService.LockServiceClient service, LockSession session, MembershipClientOptions options, LaneAddress? lanes, bool moves, TimeSpan pause)
    {
        (_session, _options, _lanes, _pause) = (session, options, lanes, pause);
        _call = service.Hold(cancellationToken: CancellationToken.None);
        _writer = new LockWriter(_call.RequestStream, asked => session.UntilAsk(this, asked), moves, options.TimeProvider, Fail);
        if (lanes is null) _writer.Start(null);
        Reading = ReadAsync();
    }

    /// <summary>Completes when the writer has stopped.</summary>
    public Task Writing => _writer.Finished;

    /// <summary>Completes when the daemon has ended the call. Never fails.</summary>
    public Task Reading { get; }

    /// <summary>The session name with which another node can resume the session, or null until the daemon has assigned one.</summary>
    public string? Name { get; private set; }

    /// <summary>Whether the daemon has responded on this call.</summary>
    public bool WasConnected { get; private set; }

    /// <summary>Sends a request without blocking. After the call has ended, the request is dropped.</summary>
    public void Send(HoldRequest request) => _writer.Send(request);

    /// <summary>Sends an extra lease renewal outside the regular schedule.</summary>
    public void Ask(long now) => Send(_writer.Renewal(now));

    /// <summary>Resumes a session from another daemon on this call.</summary>
    public void Resume(string session) => Send(new HoldRequest { Resume = new LockResume { Session = session } });

    /// <summary>Wakes the writer, because a lease renewal may be needed.</summary>
    public void Wake() => _writer.Wake();

    /// <summary>Closes the call gracefully. The daemon then releases the remaining locks.</summary>
    public void Complete() => _writer.Complete();

    /// <summary>Aborts the call without a final request. A graceful close would make the daemon release all locks immediately.</summary>
    public void Drop()
    {
        _isDropped = true;
        _lane?.Dispose();
        _call.Dispose();
        _writer.Abort();
    }

    /// <summary>Reports that the writer stopped on an unexpected error, so that the lease can no longer be renewed on this call.</summary>
    private void Fail(Exception defect)
    {
        BackgroundWork.Report(defect);   // There may be no caller waiting to receive the exception.
        _session.OnEnded(this, MembershipException.Unexpected(defect, Operation));
    }

    private async Task ReadAsync()
    {
        MembershipException failure;
        try
        {
            while (await _call.ResponseStream.MoveNext(CancellationToken.None).ConfigureAwait(false))
            {
                WasConnected = true;
                if (_call.ResponseStream.Current.Opened is { } opened) await OnOpenedAsync(opened).ConfigureAwait(false);
                else _session.Take(this, _call.ResponseStream.Current)?.GoOn(isHere: false);
            }

            failure = new MembershipException(MembershipReason.Unavailable, $"{Operation}: the daemon ended the call.");
        }
        catch (RpcException broken)
        {
            failure = MembershipException.From(broken, Operation);
        }
        catch (SecurityException untrusted)
        {
            failure = new MembershipException(MembershipReason.Denied, $"{Operation}: {untrusted.Message}", untrusted);
        }
        catch (Exception defect)
        {
            BackgroundWork.Report(defect);
            failure = MembershipException.Unexpected(defect, Operation);
        }

        if (!WasConnected) await Task.Delay(_pause, _options.TimeProvider).ConfigureAwait(false);
        BackgroundWork.Run(() => _session.OnEnded(this, failure));
        _writer.Abort();
    }

    /// <summary>Switches to the fast-path socket if one is offered, and reads it until it closes. The gRPC call then reports why it ended.</summary>
    private async Task OnOpenedAsync(LockOpened opened)
    {
        Name = opened.Session;
        if (_lanes is not null)
        {
            if (!opened.Lane.IsEmpty)
                _lane = await Lane.TakeAsync(_lanes, opened.Lane, _options.CallTimeout, CancellationToken.None).ConfigureAwait(false);
            if (_isDropped) _lane?.Dispose();
            _writer.Start(_lane);
        }

        _session.OnOpened(this);
        if (_lane is not { } lane) return;
        // Do not spin on a single CPU, which the daemon needs to produce the response.
        if (Environment.ProcessorCount > 1) lane.Poll = new AnswerPoll(_options.LockPollMax);

        // A caller that blocks the reading thread must be replaced without the thread pool, or no renewal would be read.
        using var reading = new LaneReader(lane, Take, TimerThread.ForShortCallbacks(_options.TimeProvider));
        await reading.RunAsync().ConfigureAwait(false);
    }

    private Taken Take(ReadOnlySpan<byte> response) => new(null, _session.Take(this, HoldResponse.Parser.ParseFrom(response)));
}
