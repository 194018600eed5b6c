using System.Security;
using Grpc.Core;
using Membership.V1;

namespace Membership.Client;

/// <summary>One call of <c>LockService.Hold</c>: carries what its session says, asks for time, and brings the answers.</summary>
internal sealed class LockCall
{
    private const string Operation = "Holding locks";

    private readonly LockSession _session;
    private readonly MembershipClientOptions _options;
    private readonly LaneAddress? _lanes;
    private readonly TimeSpan _pause;
    private readonly AsyncDuplexStreamingCall<HoldRequest, HoldResponse> _call;
    private readonly LockWriter _writer;
    private volatile Lane? _lane;   // there; null: by the call
    private volatile bool _isDropped;

    /// <param name="service">Of the daemon.</param>
    /// <param name="session">Whose.</param>
    /// <param name="options">Of the session.</param>
    /// <param name="lanes">Of the daemon.</param>
    /// <param name="moves">The session can go on at another node.</param>
    /// <param name="pause">Before it says that it did not reach the daemon.</param>
    public LockCall(LockService.LockServiceClient service, LockSession session, MembershipClientOptions options, LaneAddress? lanes, bool moves, TimeSpan pause)
    {
        (_session, _options, _lanes, _pause) = (session, options, lanes, pause);
        _call = service.Hold(cancellationToken: CancellationToken.None);
        _writer = new LockWriter(_call.RequestStream, asked => session.UntilAsk(this, asked), moves, options.TimeProvider, Fail);
        if (lanes is null) _writer.Start(null);
        Reading = ReadAsync();
    }

    /// <summary>Completes when nothing is sent any more.</summary>
    public Task Writing => _writer.Finished;

    /// <summary>Completes when the daemon has ended the call. Never fails.</summary>
    public Task Reading { get; }

    /// <summary>By which another node knows the session; null: this daemon gave it none yet.</summary>
    public string? Name { get; private set; }

    /// <summary>The daemon has answered.</summary>
    public bool WasConnected { get; private set; }

    /// <summary>Never waits. After the end nobody hears it.</summary>
    public void Send(HoldRequest request) => _writer.Send(request);

    /// <summary>Asks for time once more, out of turn.</summary>
    public void Ask(long now) => Send(_writer.Renewal(now));

    /// <summary>Goes on here for a session of another daemon.</summary>
    public void Resume(string session) => Send(new HoldRequest { Resume = new LockResume { Session = session } });

    /// <summary>There may be something to ask time for.</summary>
    public void Wake() => _writer.Wake();

    /// <summary>That was all: the daemon frees what is left.</summary>
    public void Complete() => _writer.Complete();

    /// <summary>Ends it without a word: a daemon that took it for an end in good order would free all locks at once.</summary>
    public void Drop()
    {
        _isDropped = true;
        _lane?.Dispose();
        _call.Dispose();
        _writer.Abort();
    }

    /// <summary>The writer has stopped on a defect, so the lease cannot be renewed over this call.</summary>
    private void Fail(Exception defect)
    {
        BackgroundWork.Report(defect);   // no caller may be waiting for it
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

    /// <summary>Switches to the lane if one is offered, and reads it to its end. The call then reports why it ended.</summary>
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
        // The only processor is needed for the answer.
        if (Environment.ProcessorCount > 1) lane.Poll = new AnswerPoll(_options.LockPollMax);

        // A caller that blocks the reading thread must be replaced without the thread pool, or no renewal would be read.
        using var reading = new LaneReader(lane, Take, TimerThread.ForShortCallbacks(_options.TimeProvider));
        await reading.RunAsync().ConfigureAwait(false);
    }

    private Taken Take(ReadOnlySpan<byte> response) => new(null, _session.Take(this, HoldResponse.Parser.ParseFrom(response)));
}
