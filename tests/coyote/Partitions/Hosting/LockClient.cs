using Membership.Dlm;
using Membership.Partitions.Actors;
using Membership.Partitions.Monitors;

namespace Membership.Partitions.Hosting;

/// <summary>Contends for one lock, over and over. It uses the lock until it releases it or its lease ends, even without a daemon.</summary>
internal sealed class LockClient(NodeActor host, NodeDriver daemon)
{
    private const string LockName = "lock";

    private uint? _session;
    private ulong _request;
    private bool _hasRequested;
    private LockEvent? _grant;
    private ExclusionMonitor.Use? _use;
    private Instant _releaseAt;

    public Instant? LastGrantAt { get; private set; }

    public void Step()
    {
        if (_use?.Until <= host.Now) AbandonSession();
        var session = _session ??= daemon.Node.OpenLocks(host.Now, daemon);
        if (daemon.Node.ExtendLocks(host.Now, session, daemon) is not { } leaseEnd) AbandonSession();
        else if (!_hasRequested) Request(session);
        else if (_use is not null && (_releaseAt <= host.Now || host.IsHealed)) Release(session, _use);
        else if (_grant is { } grant && host.Now < leaseEnd) Hold(grant, leaseEnd);
    }

    public void OnEvent(LockEvent lockEvent) => daemon.Post(_ =>
    {
        if (lockEvent.Session.Number != _session) return;
        if (lockEvent.Kind == LockEventKind.Lost) AbandonSession();
        if (lockEvent.Kind != LockEventKind.Granted || lockEvent.Request != _request) return;
        _grant = lockEvent;
        Step();
    });

    private void Request(uint session)
    {
        var mode = host.Choose(LockMode.Exclusive, LockMode.Exclusive, LockMode.ProtectedRead);
        var acquire = new LockOperation.Acquire(session, ++_request, LockName, mode, Waits: true);
        _hasRequested = daemon.Node.AcquireLocks(host.Now, session, [acquire], daemon) == LockSubmitResult.Accepted;
    }

    private void Hold(LockEvent grant, Instant leaseEnd)
    {
        var (isNew, isShared) = (_use is null, grant.Mode != LockMode.Exclusive);
        if (isNew)
        {
            host.Log($"gets the lock ({grant.Mode}, token {grant.Token:x})");
            _releaseAt = host.Now + TimeSpan.FromSeconds(LastGrantAt is null ? 0 : host.Choose(0, 1, 20));
            LastGrantAt = host.Now;
        }

        _use = new ExclusionMonitor.Use(LockName, host.Name, ((ulong)daemon.Incarnation << 32) | _request, isShared, leaseEnd);
        host.Notify<LockHolderMonitor>(new ExclusionMonitor.Used(_use, host.Now));
        if (isNew) host.Notify<FencingTokenMonitor>(new FencingTokenMonitor.Granted(host.Name, isShared, grant.Token));
    }

    private void Release(uint session, ExclusionMonitor.Use use)
    {
        if (!host.IsHealed && host.Choose(true, false, false, false, false, false, false, false))
        {
            host.Log("has a lock holder that hangs");
            AbandonSession();
            return;
        }

        host.Log("releases the lock");
        host.Notify<LockHolderMonitor>(new ExclusionMonitor.Used(use with { Until = host.Now }, host.Now));
        (_hasRequested, _grant, _use) = (false, null, null);
        daemon.Node.ReleaseLock(host.Now, session, _request, daemon);
    }

    /// <summary>Starts over as a new client. For the monitor, the old one keeps using the lock for the rest of its lease.</summary>
    private void AbandonSession() => (_session, _hasRequested, _grant, _use) = (null, false, null, null);
}
