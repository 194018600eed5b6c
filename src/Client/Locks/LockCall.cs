using System.Threading.Channels;
using Grpc.Core;
using Membership.V1;

namespace Membership.Client;

/// <summary>One call of <c>LockService.Hold</c>: carries what its session says, asks for time, and brings the answers.</summary>
internal sealed class LockCall
{
    private static readonly WriteOptions MoreFollows = new(WriteFlags.BufferHint);

    private readonly LockSession _session;
    private readonly MembershipClientOptions _options;
    private readonly LaneAddress? _lanes;
    private readonly bool _moves;
    private readonly TimeSpan _pause;
    private readonly AsyncDuplexStreamingCall<HoldRequest, HoldResponse> _call;
    private readonly Channel<HoldRequest?> _outbox;
    private readonly TaskCompletionSource _hasWay = new(TaskCreationOptions.RunContinuationsAsynchronously);   // it is known where requests go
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
        (_session, _options, _lanes, _moves, _pause) = (session, options, lanes, moves, pause);
        _call = service.Hold(cancellationToken: CancellationToken.None);
        // On a lane whoever says something writes it himself: one thread less for each lock.
        _outbox = Channel.CreateUnbounded<HoldRequest?>(new UnboundedChannelOptions { SingleReader = true, AllowSynchronousContinuations = lanes is not null });
        Writing = WriteAsync();
        Reading = ReadAsync();
    }

    /// <summary>Completes when nothing is sent any more.</summary>
    public Task Writing { get; }

    /// <summary>Completes when the daemon has ended the call.</summary>
    public Task Reading { get; }

    /// <summary>By which another node knows the session; null: this daemon gave it none yet.</summary>
    public string? Name { get; private set; }

    /// <summary>The daemon has answered.</summary>
    public bool WasConnected { get; private set; }

    /// <summary>Never waits. After the end nobody hears it.</summary>
    public void Send(HoldRequest request) => _outbox.Writer.TryWrite(request);

    /// <summary>Asks for time once more, out of turn.</summary>
    public void Ask(long now) => Send(new HoldRequest { Ask = new LockAsk { Sent = (ulong)now, Moves = _moves } });

    /// <summary>Goes on here for a session of another daemon.</summary>
    public void Resume(string session) => Send(new HoldRequest { Resume = new LockResume { Session = session } });

    /// <summary>There may be something to ask time for.</summary>
    public void Wake() => _outbox.Writer.TryWrite(null);

    /// <summary>That was all: the daemon frees what is left.</summary>
    public void Complete() => _outbox.Writer.TryComplete();

    /// <summary>Ends it without a word: a daemon that took it for an end in good order would free all locks at once.</summary>
    public void Drop()
    {
        _isDropped = true;
        _lane?.Dispose();
        _call.Dispose();
        Complete();
    }

    private async Task ReadAsync()
    {
        MembershipException failure;
        try
        {
            while (await _call.ResponseStream.MoveNext(CancellationToken.None).ConfigureAwait(false))
            {
                WasConnected = true;
                if (_call.ResponseStream.Current.Opened is { } opened)
                {
                    Name = opened.Session;
                    if (_lanes is not null && !opened.Lane.IsEmpty) _lane = await Lane.TakeAsync(_lanes, opened.Lane, _options.CallTimeout, CancellationToken.None).ConfigureAwait(false);
                    if (_isDropped) _lane?.Dispose();
                    _hasWay.TrySetResult();
                    _session.OnOpened(this);
                    if (_lane is not { } lane) continue;
                    if (Environment.ProcessorCount > 1) lane.Poll = new AnswerPoll(_options.LockPollMax);   // the only processor is needed for the answer
                    using var reading = new LaneReader(lane, response => new Taken(null, _session.Take(this, HoldResponse.Parser.ParseFrom(response))), _options.TimeProvider);
                    await reading.RunAsync().ConfigureAwait(false);   // after its end the call says why
                }
                else _session.Take(this, _call.ResponseStream.Current)?.GoOn(isHere: false);
            }

            failure = new MembershipException(MembershipReason.Unavailable, "Holding locks: the daemon ended the call.");
        }
        catch (RpcException broken)
        {
            failure = MembershipException.From(broken, "Holding locks");
        }

        _hasWay.TrySetResult();
        if (!WasConnected) await Task.Delay(_pause, _options.TimeProvider).ConfigureAwait(false);
        _session.OnEnded(this, failure);
    }

    private async Task WriteAsync()
    {
        try
        {
            if (_lanes is not null) await _hasWay.Task.ConfigureAwait(false);
            var asked = 0L;
            using var nextAsk = _options.TimeProvider.CreateTimer(static call => ((LockCall)call!).Wake(), this, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);   // given in the same line
            while (true)
            {
                var untilAsk = _session.UntilAsk(this, asked);
                if (untilAsk == TimeSpan.Zero)
                {
                    asked = _options.TimeProvider.GetTimestamp();
                    await WriteAsync(new HoldRequest { Ask = new LockAsk { Sent = (ulong)asked, Moves = _moves } }, othersFollow: false).ConfigureAwait(false);
                    untilAsk = _session.UntilAsk(this, asked);
                }

                if (_outbox.Reader.TryRead(out var request))
                {
                    if (request is null) continue;
                    await WriteAsync(request, _outbox.Reader.TryPeek(out var next) && next is not null).ConfigureAwait(false);
                    continue;
                }

                // A timer drops the part of a millisecond, and would be due again and again until that has passed.
                if (untilAsk != Timeout.InfiniteTimeSpan) nextAsk.Change(TimeSpan.FromMilliseconds(Math.Ceiling(untilAsk.TotalMilliseconds)), Timeout.InfiniteTimeSpan);
                if (!await _outbox.Reader.WaitToReadAsync().ConfigureAwait(false)) break;
            }

            if (_isDropped) return;
            if (_lane is { } lane) await lane.CompleteAsync().ConfigureAwait(false);
            else await _call.RequestStream.CompleteAsync().ConfigureAwait(false);
        }
        catch (Exception ended) when (CallEnd.IsSeenIn(ended))
        {
            // The reader gets the status of the call.
        }
    }

    private ValueTask WriteAsync(HoldRequest request, bool othersFollow)
    {
        if (_lane is { } lane) return lane.WriteAsync(request, othersFollow);
        _call.RequestStream.WriteOptions = othersFollow ? MoreFollows : WriteOptions.Default;
        return new ValueTask(_call.RequestStream.WriteAsync(request, CancellationToken.None));
    }
}
