using System.Diagnostics.CodeAnalysis;
using System.Threading.Channels;
using Grpc.Core;
using Membership.Configuration;
using Membership.Daemon.Ring;
using Membership.KeeperContract;
using Membership.Links;
using Membership.Quorum;
using Membership.Totem;
using Membership.V1;
using Membership.Witness;
using Microsoft.Extensions.Logging;

namespace Membership.Daemon.Witness.Client;

/// <summary>The node's side of a witness session. It connects, sends reports, renews the grant and passes the result to quorum.</summary>
/// <remarks>
/// Runs as one loop outside the ring thread. Each report first makes a round trip through the ring thread, so a node whose ring thread
/// hangs stops renewing. If the witness becomes unreachable, its votes count until the lease expires.
/// </remarks>
internal sealed class WitnessClient(
    WitnessSettings settings, NodeConfiguration self, WitnessReportSource feed, RingHost ring, ILogger logger)
{
    /// <summary>The interval for checking lease expiry and renewal. A lease is dropped one interval before it expires.</summary>
    public static readonly TimeSpan TickInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>The delay between attempts to connect to the witness.</summary>
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(500);

    /// <summary>The interval between runs of the heuristics within one view. A new view starts a run immediately.</summary>
    private static readonly TimeSpan HeuristicsInterval = TimeSpan.FromSeconds(10);

    /// <summary>The capacity of the loop's queue. When it is full, the session waits.</summary>
    private const int InboxCapacity = 64;

    /// <summary>The number of reports queued on a slow link. Older ones are dropped, because the newest supersedes them.</summary>
    private const int QueuedReportsMax = 4;

    /// <summary>The timeout for releasing the grant on shutdown. After it, the grant is left to expire.</summary>
    private static readonly TimeSpan ReleaseTimeout = TimeSpan.FromMilliseconds(500);

    private readonly Channel<Action> _inbox = Channel.CreateBounded<Action>(
        new BoundedChannelOptions(InboxCapacity) { SingleReader = true });
    private readonly WitnessLease _lease = new(settings.Hello, settings.Votes);
    private WitnessSettings _settings = settings;
    private WitnessSettings _requestedSettings = settings;
    private Session? _session;
    private Task _sessionEndTask = Task.CompletedTask;
    private Task? _heuristicsTask;
    private Instant _heuristicsDueAt;
    private Instant _retryAt;
    private (WitnessResponse? Response, Instant Until) _publishedResponse;
    private (RingId Ring, ulong Number) _publishedVotingNumber;
    private Instant _publishedPromiseStamp;
    private string _disconnectReason = "no session yet";
    private string _loggedVerdict = "";
    private bool? _heuristicsPassed;
    private Snapshot _snapshot = new(false, null, "no session yet", default, "", default);

    /// <summary>Returns the witness's status as this node sees it. Callable from any thread.</summary>
    public WitnessState GetState()
    {
        var seen = Volatile.Read(ref _snapshot);
        var witness = Volatile.Read(ref _settings).Witness;
        var remaining = seen.Response is { IsGranted: true } ? seen.Until - SuspendAwareClock.Now : TimeSpan.Zero;
        return new WitnessState
        {
            Address = witness.Address,
            Algorithm = WitnessCodec.FormatAlgorithm(witness.Algorithm),
            Votes = witness.Votes,
            Connected = seen.IsConnected,
            Granted = remaining > TimeSpan.Zero,
            Epoch = seen.Response?.Epoch ?? 0,
            LeaseMs = Math.Max(0, (long)remaining.TotalMilliseconds),
            Reason = seen.Reason,
            Outdated = !seen.IsConnected && seen.Reason == WitnessLease.OlderWitnessReason,
            Version = seen.IsConnected ? seen.WitnessVersion : "",
            VotesInMs = seen.IsConnected && remaining <= TimeSpan.Zero
                ? Math.Max(0, (long)(seen.VotesBy - SuspendAwareClock.Now).TotalMilliseconds)
                : 0,
        };
    }

    /// <summary>
    /// Switches to new settings for the same witness. A current grant stays valid until its lease expires. Callable from any thread.
    /// </summary>
    public void UpdateSettings(WitnessSettings settings)
    {
        Volatile.Write(ref _requestedSettings, settings);
        Wake();
    }

    /// <summary>Runs until cancelled or until the ring thread stops. The node then stops counting the witness's votes.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        using var ends = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        feed.Changed = Wake;
        await using var ticking = TimeProvider.System.CreateTimer(_ => Wake(), null, TimeSpan.Zero, TickInterval);
        try
        {
            while (await _inbox.Reader.WaitToReadAsync(cancellationToken))
            {
                while (_inbox.Reader.TryRead(out var handle)) handle();
                await StepAsync(ends.Token);
            }
        }
        catch (Exception stopped)
            when (stopped is RingStoppedException || (stopped is OperationCanceledException && cancellationToken.IsCancellationRequested))
        {
            // The daemon is shutting down, or switching to another witness.
        }
        finally
        {
            await ends.CancelAsync();
            var isWithdrawn = await StopCountingWitnessVotesAsync();
            if (_session is { } session) await EndSessionAsync(session, releases: isWithdrawn && !feed.KeepsGrant);
            await Task.WhenAll(_session?.Task ?? Task.CompletedTask, _sessionEndTask, _heuristicsTask ?? Task.CompletedTask);
        }
    }

    // The loop runs a step after every item, so the wake-up can be dropped if the inbox is full.
    private void Wake() => _inbox.Writer.TryWrite(static () => { });

    private void OnResponse(Session from, V1.WitnessAnswer response)
    {
        if (from != _session) return; // the session was abandoned
        var wasConnected = _lease.IsConnected;
        if (_lease.OnResponse(SuspendAwareClock.Now, response) is { } reason)
        {
            OnSessionEnded(from, reason);
            return;
        }

        if (!wasConnected) WitnessLog.Connected(logger, _settings.Witness.Address);
        _disconnectReason = "";
        var verdict = $"{response.Verdict} {response.Epoch} {_lease.Ring}";
        if (verdict == _loggedVerdict) return;
        _loggedVerdict = verdict;
        WitnessLog.ResponseReceived(
            logger, _settings.Witness.Address, _lease.Ring.ToString(), FormatVerdict(response.Verdict), _lease.Reason);
    }

    private void OnSessionEnded(Session from, string reason)
    {
        if (from != _session) return; // the session was abandoned
        AbandonSession(from);
        _lease.EndSession();
        var now = SuspendAwareClock.Now;
        _retryAt = now + RetryInterval;
        if (reason != _disconnectReason)
            WitnessLog.Unreachable(
                logger, _settings.Witness.Address, reason, (long)_lease.GetRemainingTime(now).TotalMilliseconds,
                (long)RetryInterval.TotalMilliseconds);
        _disconnectReason = reason;
    }

    private void AbandonSession(Session session)
    {
        session.End.Cancel();
        _sessionEndTask = session.Task;
        _session = null;
    }

    private void ApplySettings(WitnessSettings next, Instant now)
    {
        var before = _settings;
        Volatile.Write(ref _settings, next);
        if (!before.Witness.Heuristics.IsSame(next.Witness.Heuristics))
        {
            _lease.SetHeuristics(next.Witness.Heuristics.Commands.Count > 0 ? HeuristicsResult.Running : HeuristicsResult.None);
            (_heuristicsDueAt, _heuristicsPassed) = (now, null);
        }

        if (before.Hello.Digest == next.Hello.Digest && before.Witness.Tls == next.Witness.Tls
            && before.Witness.Enrollment == next.Witness.Enrollment)
            return;
        if (_session is { } session) AbandonSession(session);
        _lease.UpdateSettings(next.Hello, next.Votes);
        (_disconnectReason, _retryAt) = ("the configuration changed; starting a new session", now);
    }

    private void OnHeuristicsCompleted(RingId forRing, HeuristicsOptions options, (string Command, string Outcome)? failure)
    {
        _heuristicsTask = null;
        // The view or the commands changed during the run; another run is due.
        if (forRing != _lease.Ring || !options.IsSame(_settings.Witness.Heuristics)) return;
        _heuristicsDueAt = SuspendAwareClock.Now + HeuristicsInterval;
        var passes = failure is null;
        if (_heuristicsPassed != passes)
        {
            if (failure is (var command, var outcome)) WitnessLog.HeuristicFailed(logger, command, outcome);
            else WitnessLog.HeuristicsPassed(logger);
        }

        _heuristicsPassed = passes;
        _lease.SetHeuristics(passes ? HeuristicsResult.Passed : HeuristicsResult.Failed);
    }

    private async Task StepAsync(CancellationToken cancellationToken)
    {
        var now = SuspendAwareClock.Now;
        if (Volatile.Read(ref _requestedSettings) is var wanted && !ReferenceEquals(wanted, _settings)) ApplySettings(wanted, now);
        var hasHeuristics = _settings.Witness.Heuristics.Commands.Count > 0;
        if (feed.LatestObservation is { } observation && _lease.RecordObservation(observation) && hasHeuristics)
        {
            _lease.SetHeuristics(HeuristicsResult.Running);
            _heuristicsDueAt = now;
        }

        if (_lease.DropGrantIfExpired(now + TickInterval))
            WitnessLog.LeaseExpired(logger, _settings.Witness.Address, _lease.Ring.ToString());
        if (_session is { } silent && _lease.IsWitnessUnresponsive(now)) OnSessionEnded(silent, "no response for a full lease period");
        if (_lease.Ring != RingId.None)
        {
            if (_session is null && _sessionEndTask.IsCompleted && now >= _retryAt) StartSession(now);
            if (_heuristicsTask is null && hasHeuristics && now >= _heuristicsDueAt)
            {
                _heuristicsTask = RunHeuristicsAsync(_lease.Ring, cancellationToken);
                // Otherwise their last result would be reported forever.
                _heuristicsTask.StopProcessOnFailure("running the witness heuristics");
            }
        }

        (_lease.Rank, _lease.KeepsGrant) = (feed.Rank, feed.KeepsGrant);
        _lease.RequestPromise(feed.PromiseStamp);
        await PassPromiseToNodeAsync(cancellationToken);
        await PassResponseToQuorumAsync(cancellationToken);
        await SendDueReportAsync(cancellationToken);
    }

    private async Task SendDueReportAsync(CancellationToken cancellationToken)
    {
        if (_session is not { } session || _lease.TakeDueReport(SuspendAwareClock.Now) is not { } report) return;
        await ring.QueryAsync(_ => true, cancellationToken); // the lease counts from before this call, so a stall here cannot extend it
        session.Requests.Writer.TryWrite(new WitnessRequest { Report = report });
    }

    private async Task PassPromiseToNodeAsync(CancellationToken cancellationToken)
    {
        if (_lease.LatestPromise is not var (stamp, votingNumber) || stamp == _publishedPromiseStamp) return;
        _publishedPromiseStamp = stamp;
        var promise = new WitnessPromise(_settings.Witness.Address, stamp, votingNumber);
        await ring.InvokeAsync(loop => loop.Node.OnWitnessPromise(loop.Now, promise, loop), cancellationToken);
    }

    private async Task PassResponseToQuorumAsync(CancellationToken cancellationToken)
    {
        var now = SuspendAwareClock.Now;
        var reason = _lease.IsConnected ? _lease.Reason : _disconnectReason;
        if (_snapshot.IsConnected != _lease.IsConnected)
        {
            // Another member may have renewed its grant later than this node.
            var doubt = _lease.IsConnected ? TimeSpan.Zero : 2 * _lease.GetRemainingTime(now);
            await ring.InvokeAsync(loop => loop.Node.OnWitnessSessionChanged(loop.Now + doubt), cancellationToken);
        }

        Volatile.Write(
            ref _snapshot,
            new Snapshot(
                _lease.IsConnected, _lease.CurrentResponse, reason, now + _lease.GetRemainingTime(now), _lease.WitnessVersion,
                now + _lease.GetTimeToVote(now)));
        // Also after each renewal, because the ring thread expires the grant itself.
        if (_publishedResponse != (_lease.CurrentResponse, _lease.ExpiresAt))
        {
            _publishedResponse = (_lease.CurrentResponse, _lease.ExpiresAt);
            await ring.ReportWitnessResponseAsync(_publishedResponse.Response, _publishedResponse.Until, cancellationToken);
        }

        await PublishVotingNumberAsync(cancellationToken);
    }

    /// <summary>
    /// Passes the witness's persisted configuration number to quorum, after the grant status that came with it. Repeated in each view,
    /// because quorum resets the number on a view change.
    /// </summary>
    private async Task PublishVotingNumberAsync(CancellationToken cancellationToken)
    {
        var number = _lease.VotingConfigurationNumber;
        if (number == 0 || _publishedVotingNumber == (_lease.Ring, number)) return;
        _publishedVotingNumber = (_lease.Ring, number);
        await ring.InvokeAsync(loop => loop.Node.OnWitnessTerms(loop.Now, number, loop), cancellationToken);
    }

    /// <summary>
    /// Makes quorum stop counting the witness's votes, which must happen before they are released. Returns false if the ring thread is
    /// stalled and may still count them when it resumes.
    /// </summary>
    private async Task<bool> StopCountingWitnessVotesAsync()
    {
        try
        {
            await ring.ReportWitnessResponseAsync(null, Instant.Never, CancellationToken.None)
                .WaitAsync(ReleaseTimeout, TimeProvider.System);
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

    private void StartSession(Instant now)
    {
        _lease.BeginSession(now);
        _session = new Session();
        _session.Task = RunAsync(_session, _settings);
        _session.Task.LogOnFailure("the session with the witness");   // a failed session is replaced after one lease without a response
    }

    private async Task RunAsync(Session session, WitnessSettings settings)
    {
        try
        {
            var reason = await ExchangeMessagesAsync(session, settings);
            await _inbox.Writer.WriteAsync(() => OnSessionEnded(session, reason), session.End.Token);
        }
        catch (OperationCanceledException)
        {
            // This side abandoned the session and already knows the reason.
        }
    }

    /// <summary>Sends requests and receives responses until the session ends. Returns the reason that it ended.</summary>
    private async Task<string> ExchangeMessagesAsync(Session session, WitnessSettings settings)
    {
        try
        {
            using var channel = WitnessChannel.Open(settings, self.Name);
            using var call = new WitnessService.WitnessServiceClient(channel).Session(cancellationToken: session.End.Token);
            await call.RequestStream.WriteAsync(
                new WitnessRequest { Hello = WitnessCodec.ToProto(settings.Hello, settings.Cluster, self.Name) });
            var writing = WriteAsync(session, call.RequestStream);
            while (await call.ResponseStream.MoveNext(session.End.Token))
            {
                var response = call.ResponseStream.Current;
                await _inbox.Writer.WriteAsync(() => OnResponse(session, response), session.End.Token);
            }

            session.Requests.Writer.TryComplete();
            await writing;
            return "the witness ended the session";
        }
        catch (RpcException refused)
        {
            return Printable.Escape(refused.Status.Detail, 300);
        }
    }

    private static async Task WriteAsync(Session session, IClientStreamWriter<WitnessRequest> requests)
    {
        try
        {
            await foreach (var request in session.Requests.Reader.ReadAllAsync(session.End.Token)) await requests.WriteAsync(request);
            await requests.CompleteAsync();
        }
        catch (Exception stopped) when (stopped is RpcException or InvalidOperationException or OperationCanceledException)
        {
            // The call has ended. The response reader reports the reason.
        }
    }

    /// <summary>
    /// Ends the session, releasing the grant if requested, so that other partitions need not wait for the rest of the lease.
    /// </summary>
    private static async Task EndSessionAsync(Session session, bool releases)
    {
        if (releases) session.Requests.Writer.TryWrite(new WitnessRequest { Release = new WitnessRelease() });
        session.Requests.Writer.TryComplete();
        await Task.WhenAny(session.Task, Task.Delay(ReleaseTimeout, TimeProvider.System));
        session.End.Cancel();
    }

    private async Task RunHeuristicsAsync(RingId forRing, CancellationToken cancellationToken)
    {
        var options = _settings.Witness.Heuristics;
        try
        {
            var failure = await HeuristicsRunner.RunAsync(options, TimeProvider.System, cancellationToken);
            await _inbox.Writer.WriteAsync(() => OnHeuristicsCompleted(forRing, options, failure), cancellationToken);
        }
        catch (OperationCanceledException)
        {
            // The daemon is shutting down.
        }
    }

    private static string FormatVerdict(WitnessVerdict verdict) => verdict switch
    {
        WitnessVerdict.Granted => "granted",
        WitnessVerdict.Refused => "refused",
        _ => "not decided",
    };

    private sealed record Snapshot(
        bool IsConnected, WitnessResponse? Response, string Reason, Instant Until, string WitnessVersion, Instant VotesBy);

    [SuppressMessage(
        "Design", "CA1001", Justification = "Without a timer there is nothing to free, and late answers may still look at the token.")]
    private sealed class Session
    {
        public Channel<WitnessRequest> Requests { get; } = Channel.CreateBounded<WitnessRequest>(
            new BoundedChannelOptions(QueuedReportsMax) { FullMode = BoundedChannelFullMode.DropOldest, SingleReader = true });

        public CancellationTokenSource End { get; } = new();

        public Task Task { get; set; } = Task.CompletedTask;
    }
}
