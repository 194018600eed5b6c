using System.Security;
using Grpc.Core;
using Membership.V1;

namespace Membership.Client;

/// <summary>One <c>LockService.Hold</c> call. Sends the session's requests, renews its lease and dispatches the responses.</summary>
internal sealed class LockSessionCall
{
    private const string OperationName = "Holding locks";

    private readonly LockSession _session;
    private readonly MembershipClientOptions _options;
    private readonly FastPathAddress? _fastPathAddress;
    private readonly TimeSpan _failureDelay;
    private readonly AsyncDuplexStreamingCall<HoldRequest, HoldResponse> _call;
    private readonly LockRequestWriter _writer;
    private volatile FastPathSocket? _fastPath;   // The fast-path socket, or null to use the gRPC call.
    private volatile bool _isAborted;
    private volatile bool _isReclaiming;

    /// <param name="service">The daemon's lock service.</param>
    /// <param name="session">The session that owns this call.</param>
    /// <param name="options">The session's options.</param>
    /// <param name="fastPathAddress">The daemon's fast-path address, if it has one.</param>
    /// <param name="canMigrate">Whether the session can migrate to another node.</param>
    /// <param name="failureDelay">The delay before a failure to reach the daemon is reported.</param>
    public LockSessionCall(
        LockService.LockServiceClient service,
        LockSession session,
        MembershipClientOptions options,
        FastPathAddress? fastPathAddress,
        bool canMigrate,
        TimeSpan failureDelay)
    {
        (_session, _options, _fastPathAddress, _failureDelay) = (session, options, fastPathAddress, failureDelay);
        _call = service.Hold(cancellationToken: CancellationToken.None);
        _writer = new LockRequestWriter(
            _call.RequestStream, lastRenewalAt => session.GetTimeUntilRenewal(this, lastRenewalAt), canMigrate, options.TimeProvider,
            ReportWriterFailure);
        if (fastPathAddress is null) _writer.Start(null);

        // On this thread, an immediate response or failure would reach the session before it knows of the call, and be ignored.
        ReaderCompletion = BackgroundWork.Start(ReadAsync);
    }

    /// <summary>The index of the call's daemon in <see cref="LockDaemons"/>.</summary>
    public int DaemonIndex { get; init; }

    /// <summary>Completes when the writer has stopped.</summary>
    public Task WriterCompletion => _writer.Finished;

    /// <summary>Completes when the daemon has ended the call. Never fails.</summary>
    public Task ReaderCompletion { get; }

    /// <summary>The session name with which another node can resume the session, or null until the daemon has assigned one.</summary>
    public string? SessionName { get; set; }

    /// <summary>Whether the daemon has responded on this call.</summary>
    public bool WasConnected { get; private set; }

    /// <summary>Sends a request without blocking. After the call has ended, the request is dropped.</summary>
    public void Send(HoldRequest request) => _writer.Send(request);

    /// <summary>Sends an extra lease renewal outside the regular schedule.</summary>
    public void RenewLease(long now) => Send(_writer.CreateRenewal(now));

    /// <summary>Resumes a session from another daemon on this call.</summary>
    public void ResumeSession(LockResume resume, LockHello hello)
    {
        _isReclaiming = resume.Reclaims || resume.ChosenLease;
        Send(new HoldRequest { Resume = resume });
        Send(new HoldRequest { Hello = hello });
    }

    /// <summary>Wakes the writer, because a lease renewal may be needed.</summary>
    public void WakeWriter() => _writer.Wake();

    /// <summary>Closes the call gracefully. The daemon then releases the remaining locks.</summary>
    public void CloseGracefully() => _writer.Complete();

    /// <summary>Aborts the call without a final request. A graceful close would make the daemon release all locks immediately.</summary>
    public void Abort()
    {
        _isAborted = true;
        _fastPath?.Dispose();
        _call.Dispose();
        _writer.Abort();
    }

    /// <summary>Reports that the writer stopped on an unexpected error, so that the lease can no longer be renewed on this call.</summary>
    private void ReportWriterFailure(Exception exception)
    {
        BackgroundWork.ReportFailure(exception);   // There may be no caller waiting to receive the exception.
        _session.OnCallEnded(this, MembershipException.Unexpected(exception, OperationName));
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
                else _session.HandleResponse(this, _call.ResponseStream.Current)?.Resume(inline: false);
            }

            failure = new MembershipException(MembershipReason.Unavailable, $"{OperationName}: the daemon ended the call.");
        }
        catch (RpcException broken)
        {
            failure = MembershipException.From(broken, OperationName);
        }
        catch (SecurityException untrusted)
        {
            failure = new MembershipException(MembershipReason.Denied, $"{OperationName}: {untrusted.Message}", untrusted);
        }
        catch (Exception exception)
        {
            BackgroundWork.ReportFailure(exception);
            failure = MembershipException.Unexpected(exception, OperationName);
        }

        if (!WasConnected || (_isReclaiming && _session.HasRestartLease))
            await Task.Delay(_failureDelay, _options.TimeProvider).ConfigureAwait(false);
        BackgroundWork.RunAndReportFailure(() => _session.OnCallEnded(this, failure));
        _writer.Abort();
    }

    /// <summary>
    /// Switches to the fast-path socket if one is offered, and reads it until it closes. The gRPC call then reports why it ended.
    /// </summary>
    private async Task OnOpenedAsync(LockOpened opened)
    {
        SessionName = opened.Session;
        if (_fastPathAddress is not null)
        {
            if (!opened.Lane.IsEmpty)
                _fastPath = await FastPathSocket
                    .TryConnectAsync(_fastPathAddress, opened.Lane, _options.CallTimeout, CancellationToken.None)
                    .ConfigureAwait(false);
            if (_isAborted) _fastPath?.Dispose();
            _writer.Start(_fastPath);
        }

        _session.OnOpened(this);
        if (_fastPath is not { } socket) return;
        // Do not spin on a single CPU, which the daemon needs to produce the response.
        if (Environment.ProcessorCount > 1) socket.SpinPolicy = new ResponseSpinPolicy(_options.LockPollMax);

        // A caller that blocks the reading thread must be replaced without the thread pool, or no renewal would be read.
        using var reading = new FastPathReader(socket, Dispatch, TimerThread.ForShortCallbacks(_options.TimeProvider));
        await reading.RunAsync().ConfigureAwait(false);
    }

    private DispatchResult Dispatch(ReadOnlySpan<byte> response) =>
        new(null, _session.HandleResponse(this, HoldResponse.Parser.ParseFrom(response)));
}
