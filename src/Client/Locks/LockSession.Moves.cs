using System.Diagnostics.CodeAnalysis;
using Membership.V1;

namespace Membership.Client;

/// <content>Migration of a lock session from one daemon to another.</content>
internal sealed partial class LockSession
{
    private readonly InternalErrorSeries _internalErrors;
    private LockCall? _former;               // The call being left. It is closed when the new daemon has all the locks.
    private long _leftAt;                    // The timestamp of the last renewal sent to the previous daemon.
    private HashSet<ulong>? _foundThere;     // During a migration: the locks that the new daemon reports as held.
    private int _moves;                      // Migration attempts since a daemon last hosted the session.
    private int _othersLeft;                 // The number of daemons not yet tried.
    private LockCall? _next;                 // A call to another daemon that has not responded yet. The stopping daemon keeps serving the session until it does.
    private Task? _preparing;                // The warm-up of the next daemon.

    /// <summary>Whether the session ended because successive daemons failed with internal errors.</summary>
    public bool HasGivenUp => _internalErrors.IsExhausted;

    /// <summary>Handles a daemon's first response, and migrates the session if this is the call that it was waiting for.</summary>
    public void OnOpened(LockCall call)
    {
        lock (_gate)
        {
            if (call == _next) TryMove();
        }
    }

    /// <summary>Prepares a migration when the current daemon announces its shutdown. That daemon keeps serving the session until another has responded.</summary>
    private void PrepareToMove()
    {
        lock (_gate)
        {
            if (_next is null && _foundThere is null && MayMove(out _)) OpenNext(_daemons.Count - 1);
        }
    }

    private void OpenNext(int others)
    {
        _daemons.Next();
        (_next, _othersLeft) = (others > 0 ? Open() : null, others - 1);   // Stop after all other daemons; the next would be the current one.
    }

    /// <summary>Abandons the current daemon and resumes the session on the next. Returns false if there is no other daemon or no time left.</summary>
    private bool TryMove()
    {
        lock (_gate)
        {
            if (!MayMove(out var name)) return false;
            if (_next is null) _daemons.Next();
            var next = _next ?? Open();
            if (_former is null) _call.Ask(_leftAt = _time.GetTimestamp());   // This last renewal must cover the whole migration.
            next.Resume(name);
            foreach (var entry in _locks.Values.Where(static entry => !entry.IsGranted)) entry.ForgetGrant();   // These grants have not been used yet.
            if (_former is null) _former = _call;
            else _call.Drop();
            (_call, _next, _foundThere, _moves) = (next, null, [], _moves + 1);
            return true;
        }
    }

    /// <summary>Accepts a lease from the previous daemon for a renewal sent before the migration. This is safe because the new daemon allows for such a lease and grants the locks to no one else before it expires.</summary>
    private void TakeFromFormer(LockTime time)
    {
        if (_isOver || (long)time.Sent > _leftAt || Left <= TimeSpan.Zero) return;
        var run = TimeSpan.FromMilliseconds(time.RunMs);
        if (run - _time.GetElapsedTime((long)time.Sent) <= Left) return;   // No extension: the previous daemon has already handed the session over.
        (_asked, _run) = ((long)time.Sent, run);
        if (_granted > 0) _alarm.CancelAfter(Left > TimeSpan.Zero ? Left : TimeSpan.Zero);
    }

    /// <summary>Counts an internal error and returns true at the limit. Otherwise a session that holds locks would migrate between failing daemons forever.</summary>
    private bool GivesUpOn(MembershipException failure)
    {
        lock (_gate)
        {
            if (failure.Reason is not MembershipReason.Internal) return false;
            _internalErrors.Add(_time.GetElapsedTime(0));
            return _internalErrors.IsExhausted;
        }
    }

    private bool MayMove([NotNullWhen(true)] out string? name)
    {
        name = (_former ?? _call).Name;
        return !_isOver && !_isClosing && _daemons.Count > 1 && name is not null && (_granted > 0 || _moves < _daemons.Count);
    }

    /// <summary>Completes a migration after the new daemon has reported the session's locks. Repeats pending requests, or ends the session if a held lock is missing.</summary>
    private void Arrive()
    {
        lock (_gate)
        {
            if (_foundThere is not { } found) return;

            // Abort on the thread pool: closing a call is slow on a busy host, and lease renewals wait for this lock.
            if (_former is { } left) _ = Task.Run(() => BackgroundWork.Run(left.Drop));
            (_former, _foundThere, _moves, _preparing) = (null, null, 0, BackgroundWork.Start(_daemons.PrepareNextAsync));
            if (_locks.All(entry => !entry.Value.IsGranted || found.Contains(entry.Key)))
            {
                foreach (var request in found.Where(request => !_locks.ContainsKey(request))) SendRelease(request);
                foreach (var (request, entry) in _locks)
                {
                    if (!found.Contains(request)) Send(Question([(request, entry)]));
                    else if (entry.IsWanted) SendUse(request);
                    if (entry.IsWritten) Write(request, entry);
                }

                _call.Wake();
                return;
            }
        }

        End(null);
    }

    private LockCall Open(TimeSpan? pause = null) => new(_daemons.Current, this, _options, _daemons.Lanes, _daemons.Count > 1, pause ?? _options.ReconnectDelayMin);

    private void Drop()
    {
        LockCall?[] all;
        lock (_gate) all = [_former, _next, _call];
        foreach (var call in all) call?.Drop();
    }
}
