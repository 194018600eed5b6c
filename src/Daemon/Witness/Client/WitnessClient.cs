using System.Diagnostics.CodeAnalysis;
using System.Threading.Channels;
using Grpc.Core;
using Membership.Daemon.Configuration;
using Membership.Daemon.Ring;
using Membership.Daemon.Witness.Rule;
using Membership.Grpc.Tls;
using Membership.KeeperContract;
using Membership.Links;
using Membership.Totem;
using Membership.V1;
using Microsoft.Extensions.Logging;
using WitnessAnswer = Membership.Quorum.WitnessAnswer;

namespace Membership.Daemon.Witness.Client;

/// <summary>The node's side of a witness session. It connects, sends reports, renews the grant and passes the result to quorum.</summary>
/// <remarks>
/// Runs as one loop outside the ring thread. Each report first makes a round trip through the ring thread, so a node whose ring thread hangs stops renewing.
/// If the witness becomes unreachable, its votes count until the lease expires.
/// </remarks>
internal sealed class WitnessClient(WitnessSettings settings, NodeConfiguration self, WitnessFeed feed, RingHost ring, ILogger logger)
{
    /// <summary>The interval for checking lease expiry and renewal. A lease is dropped one interval before it expires.</summary>
    public static readonly TimeSpan TickPace = TimeSpan.FromMilliseconds(100);

    /// <summary>The delay between attempts to connect to the witness.</summary>
    private static readonly TimeSpan RetryPace = TimeSpan.FromMilliseconds(500);

    /// <summary>The interval between runs of the heuristics within one view. A new view starts a run immediately.</summary>
    private static readonly TimeSpan HeuristicsPace = TimeSpan.FromSeconds(10);

    /// <summary>The capacity of the loop's queue. When it is full, the session waits.</summary>
    private const int InboxCapacity = 64;

    /// <summary>The number of reports queued on a slow link. Older ones are dropped, because the newest supersedes them.</summary>
    private const int ReportsMax = 4;

    /// <summary>The timeout for releasing the grant on shutdown. After it, the grant is left to expire.</summary>
    private static readonly TimeSpan ReleaseMax = TimeSpan.FromMilliseconds(500);

    private readonly Channel<Action> _inbox = Channel.CreateBounded<Action>(new BoundedChannelOptions(InboxCapacity) { SingleReader = true });
    private readonly WitnessLease _lease = new(settings.Hello, settings.Votes);
    private WitnessSettings _settings = settings;
    private WitnessSettings _wanted = settings;
    private Session? _session;
    private Task _ending = Task.CompletedTask;
    private Task? _heuristics;
    private Instant _heuristicsDue;
    private Instant _retryAt;
    private (WitnessAnswer? Belief, Instant Until) _told;
    private (RingId Ring, ulong Number) _toldTerms;
    private string _why = "no session yet";
    private string _loggedVerdict = "";
    private bool? _passed;
    private Snapshot _snapshot = new(false, null, "no session yet", default, false);

    /// <summary>Returns the witness's status as this node sees it. Callable from any thread.</summary>
    public WitnessState State()
    {
        var seen = Volatile.Read(ref _snapshot);
        var witness = Volatile.Read(ref _settings).Witness;
        var rest = seen.Belief is { IsGranted: true } ? seen.Until - BootClock.Now : TimeSpan.Zero;
        return new WitnessState
        {
            Address = witness.Address,
            Algorithm = WitnessCodec.Word(witness.Algorithm),
            Votes = witness.Votes,
            Connected = seen.IsConnected,
            Granted = rest > TimeSpan.Zero,
            Epoch = seen.Belief?.Epoch ?? 0,
            LeaseMs = Math.Max(0, (long)rest.TotalMilliseconds),
            Reason = seen.Reason,
            Outdated = seen.IsOlder,
        };
    }

    /// <summary>Switches to new settings for the same witness. A current grant stays valid until its lease expires. Callable from any thread.</summary>
    public void Change(WitnessSettings settings)
    {
        Volatile.Write(ref _wanted, settings);
        Look();
    }

    /// <summary>Runs until cancelled or until the ring thread stops. The node then stops counting the witness's votes.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        using var ends = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        feed.Changed = Look;
        await using var ticking = TimeProvider.System.CreateTimer(_ => Look(), null, TimeSpan.Zero, TickPace);
        try
        {
            while (await _inbox.Reader.WaitToReadAsync(cancellationToken))
            {
                while (_inbox.Reader.TryRead(out var handle)) handle();
                await StepAsync(ends.Token);
            }
        }
        catch (Exception over) when (over is RingStoppedException || (over is OperationCanceledException && cancellationToken.IsCancellationRequested))
        {
            // The daemon is shutting down, or switching to another witness.
        }
        finally
        {
            await ends.CancelAsync();
            var isForgotten = await ForgetAsync();
            if (_session is { } session) await EndAsync(session, isForgotten);
            await Task.WhenAll(_session?.Task ?? Task.CompletedTask, _ending, _heuristics ?? Task.CompletedTask);
        }
    }

    // The loop runs a step after every item, so the wake-up can be dropped if the inbox is full.
    private void Look() => _inbox.Writer.TryWrite(static () => { });

    private void OnAnswer(Session from, V1.WitnessAnswer answer)
    {
        if (from != _session) return; // the session was abandoned
        var wasConnected = _lease.IsConnected;
        if (_lease.OnAnswer(BootClock.Now, answer) is { } broken)
        {
            OnEnded(from, $"protocol violation by the witness: {broken}");
            return;
        }

        if (!wasConnected) WitnessLog.Connected(logger, _settings.Witness.Address);
        _why = "";
        var verdict = $"{answer.Verdict} {answer.Epoch} {_lease.Ring}";
        if (verdict == _loggedVerdict) return;
        _loggedVerdict = verdict;
        WitnessLog.Answered(logger, _settings.Witness.Address, _lease.Ring.ToString(), Word(answer.Verdict), _lease.Reason);
    }

    private void OnEnded(Session from, string why)
    {
        if (from != _session) return; // the session was abandoned
        GiveUp(from);
        _lease.End();
        var now = BootClock.Now;
        _retryAt = now + RetryPace;
        if (why != _why) WitnessLog.Unreachable(logger, _settings.Witness.Address, why, (long)_lease.Rest(now).TotalMilliseconds, (long)RetryPace.TotalMilliseconds);
        _why = why;
    }

    private void GiveUp(Session session)
    {
        session.End.Cancel();
        _ending = session.Task;
        _session = null;
    }

    private void GoOver(WitnessSettings next, Instant now)
    {
        var before = _settings;
        Volatile.Write(ref _settings, next);
        if (!before.Witness.Heuristics.IsSame(next.Witness.Heuristics))
        {
            _lease.SetHeuristics(next.Witness.Heuristics.Commands.Count > 0 ? HeuristicsResult.Running : HeuristicsResult.None);
            (_heuristicsDue, _passed) = (now, null);
        }

        if (before.Hello.Digest == next.Hello.Digest && before.Witness.Tls == next.Witness.Tls) return;
        if (_session is { } session) GiveUp(session);
        _lease.Change(next.Hello, next.Votes);
        (_why, _retryAt) = ("the configuration changed; starting a new session", now);
    }

    private void OnHeuristics(RingId of, HeuristicsOptions options, (string Command, string Outcome)? failure)
    {
        _heuristics = null;
        if (of != _lease.Ring || !options.IsSame(_settings.Witness.Heuristics)) return; // the view or the commands changed during the run; another run is due
        _heuristicsDue = BootClock.Now + HeuristicsPace;
        var passes = failure is null;
        if (_passed != passes)
        {
            if (failure is (var command, var outcome)) WitnessLog.HeuristicFailed(logger, command, outcome);
            else WitnessLog.HeuristicsPass(logger);
        }

        _passed = passes;
        _lease.SetHeuristics(passes ? HeuristicsResult.Passed : HeuristicsResult.Failed);
    }

    private async Task StepAsync(CancellationToken cancellationToken)
    {
        var now = BootClock.Now;
        if (Volatile.Read(ref _wanted) is var wanted && !ReferenceEquals(wanted, _settings)) GoOver(wanted, now);
        var hasHeuristics = _settings.Witness.Heuristics.Commands.Count > 0;
        if (feed.Latest is { } observation && _lease.Observe(observation) && hasHeuristics)
        {
            _lease.SetHeuristics(HeuristicsResult.Running);
            _heuristicsDue = now;
        }

        if (_lease.Expire(now + TickPace)) WitnessLog.LeaseEnded(logger, _settings.Witness.Address, _lease.Ring.ToString());
        if (_session is { } silent && _lease.IsSilent(now)) OnEnded(silent, "no response for a full lease period");
        if (_lease.Ring != RingId.None)
        {
            if (_session is null && _ending.IsCompleted && now >= _retryAt) Begin(now);
            if (_heuristics is null && hasHeuristics && now >= _heuristicsDue)
            {
                _heuristics = RunHeuristicsAsync(_lease.Ring, cancellationToken);
                _heuristics.StopOnFailure("running the witness heuristics");   // otherwise their last result would be reported forever
            }
        }

        await PublishAsync(cancellationToken);
        await ReportAsync(cancellationToken);
    }

    private async Task ReportAsync(CancellationToken cancellationToken)
    {
        if (_session is not { } session || _lease.NextReport(BootClock.Now) is not { } report) return;
        await ring.QueryAsync(_ => true, cancellationToken); // the lease counts from before this call, so a stall here cannot extend it
        session.Requests.Writer.TryWrite(new WitnessRequest { Report = report });
    }

    private async Task PublishAsync(CancellationToken cancellationToken)
    {
        var now = BootClock.Now;
        var reason = _lease.IsConnected ? _lease.Reason : _why;
        Volatile.Write(ref _snapshot, new Snapshot(_lease.IsConnected, _lease.Belief, reason, now + _lease.Rest(now), _lease is { IsConnected: true, IsOlder: true }));
        if (_told != (_lease.Belief, _lease.Until))   // also after each renewal, because the ring thread expires the grant itself
        {
            _told = (_lease.Belief, _lease.Until);
            await ring.TellWitnessAsync(_told.Belief, _told.Until, cancellationToken);
        }

        await PublishTermsAsync(cancellationToken);
    }

    /// <summary>Passes the witness's persisted configuration number to quorum, after the grant status that came with it. Repeated in each view, because quorum resets the number on a view change.</summary>
    private async Task PublishTermsAsync(CancellationToken cancellationToken)
    {
        var number = _lease.Terms;
        if (number == 0 || _toldTerms == (_lease.Ring, number)) return;
        _toldTerms = (_lease.Ring, number);
        await ring.ActAsync(loop => loop.Node.OnWitnessTerms(loop.Now, number, loop), cancellationToken);
    }

    /// <summary>Makes quorum stop counting the witness's votes, which must happen before they are released. Returns false if the ring thread is stalled and may still count them when it resumes.</summary>
    private async Task<bool> ForgetAsync()
    {
        try
        {
            await ring.TellWitnessAsync(null, Instant.Never, CancellationToken.None).WaitAsync(ReleaseMax, TimeProvider.System);
            return true;
        }
        catch (RingStoppedException)
        {
            return true;
        }
        catch (TimeoutException)
        {
            return false;
        }
    }

    private void Begin(Instant now)
    {
        _lease.Begin(now);
        _session = new Session();
        _session.Task = RunAsync(_session, _settings);
        _session.Task.LogOnFailure("the session with the witness");   // a failed session is replaced after one lease without a response
    }

    private async Task RunAsync(Session session, WitnessSettings settings)
    {
        try
        {
            var why = await TalkAsync(session, settings);
            await _inbox.Writer.WriteAsync(() => OnEnded(session, why), session.End.Token);
        }
        catch (OperationCanceledException)
        {
            // This side abandoned the session and already knows the reason.
        }
    }

    /// <summary>Sends requests and receives responses until the session ends. Returns the reason that it ended.</summary>
    private async Task<string> TalkAsync(Session session, WitnessSettings settings)
    {
        var witness = settings.Witness;
        try
        {
            using var channel = TlsChannel.Open(new UriBuilder(Uri.UriSchemeHttps, witness.Host, witness.Port).Uri, witness.Tls, WitnessCodec.MessageBytesMax);
            using var call = new WitnessService.WitnessServiceClient(channel).Session(cancellationToken: session.End.Token);
            await call.RequestStream.WriteAsync(new WitnessRequest { Hello = WitnessCodec.Write(settings.Hello, settings.Cluster, self.Name) });
            var writing = WriteAsync(session, call.RequestStream);
            while (await call.ResponseStream.MoveNext(session.End.Token))
            {
                var answer = call.ResponseStream.Current;
                await _inbox.Writer.WriteAsync(() => OnAnswer(session, answer), session.End.Token);
            }

            session.Requests.Writer.TryComplete();
            await writing;
            return "the witness ended the session";
        }
        catch (RpcException refused)
        {
            return Printable.Text(refused.Status.Detail, 300);
        }
    }

    private static async Task WriteAsync(Session session, IClientStreamWriter<WitnessRequest> requests)
    {
        try
        {
            await foreach (var request in session.Requests.Reader.ReadAllAsync(session.End.Token)) await requests.WriteAsync(request);
            await requests.CompleteAsync();
        }
        catch (Exception over) when (over is RpcException or InvalidOperationException or OperationCanceledException)
        {
            // The call has ended. The response reader reports the reason.
        }
    }

    /// <summary>Ends the session, releasing the grant if requested, so that other partitions need not wait for the rest of the lease.</summary>
    private static async Task EndAsync(Session session, bool releases)
    {
        if (releases) session.Requests.Writer.TryWrite(new WitnessRequest { Release = new WitnessRelease() });
        session.Requests.Writer.TryComplete();
        await Task.WhenAny(session.Task, Task.Delay(ReleaseMax, TimeProvider.System));
        session.End.Cancel();
    }

    private async Task RunHeuristicsAsync(RingId of, CancellationToken cancellationToken)
    {
        var options = _settings.Witness.Heuristics;
        try
        {
            var failure = await HeuristicsRunner.RunAsync(options, TimeProvider.System, cancellationToken);
            await _inbox.Writer.WriteAsync(() => OnHeuristics(of, options, failure), cancellationToken);
        }
        catch (OperationCanceledException)
        {
            // The daemon is shutting down.
        }
    }

    private static string Word(WitnessVerdict verdict) => verdict switch
    {
        WitnessVerdict.Granted => "granted",
        WitnessVerdict.Refused => "refused",
        _ => "not decided",
    };

    private sealed record Snapshot(bool IsConnected, WitnessAnswer? Belief, string Reason, Instant Until, bool IsOlder);

    [SuppressMessage("Design", "CA1001", Justification = "Without a timer there is nothing to free, and late answers may still look at the token.")]
    private sealed class Session
    {
        public Channel<WitnessRequest> Requests { get; } = Channel.CreateBounded<WitnessRequest>(
            new BoundedChannelOptions(ReportsMax) { FullMode = BoundedChannelFullMode.DropOldest, SingleReader = true });

        public CancellationTokenSource End { get; } = new();

        public Task Task { get; set; } = Task.CompletedTask;
    }
}
