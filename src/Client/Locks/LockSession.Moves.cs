using System.Diagnostics.CodeAnalysis;
using Membership.V1;

namespace Membership.Client;

/// <content>The way of a session from one daemon to the next.</content>
internal sealed partial class LockSession
{
    private readonly InternalErrorSeries _internalErrors;
    private LockCall? _former;               // being left; ended when the next daemon has all locks
    private long _leftAt;                    // a time stamp: the last question to it
    private HashSet<ulong>? _foundThere;     // while it is: what the next daemon said that the session has
    private int _moves;                      // since a daemon last had the session
    private int _othersLeft;                 // daemons that were not tried yet
    private LockCall? _next;                 // to another daemon, which has not answered yet: while the session's own stops, it answers still
    private Task? _preparing;                // the next daemon

    /// <summary>The session has ended because one daemon after another failed with an internal error.</summary>
    public bool HasGivenUp => _internalErrors.IsExhausted;

    /// <summary>A call to another daemon is answered: if it is the one that the session waits for, it goes there.</summary>
    public void OnOpened(LockCall call)
    {
        lock (_gate)
        {
            if (call == _next) TryMove();
        }
    }

    /// <summary>This daemon stops, and has time for the session until then: it leaves when another one has answered.</summary>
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
        (_next, _othersLeft) = (others > 0 ? Open() : null, others - 1);   // after all others comes its own
    }

    /// <summary>Leaves this daemon for good, and goes on at the next one. False: there is none, or no time.</summary>
    private bool TryMove()
    {
        lock (_gate)
        {
            if (!MayMove(out var name)) return false;
            if (_next is null) _daemons.Next();
            var next = _next ?? Open();
            if (_former is null) _call.Ask(_leftAt = _time.GetTimestamp());   // all the way there the session lives on this answer
            next.Resume(name);
            foreach (var entry in _locks.Values.Where(static entry => !entry.IsGranted)) entry.ForgetGrant();   // nobody acted on it yet
            if (_former is null) _former = _call;
            else _call.Drop();
            (_call, _next, _foundThere, _moves) = (next, null, [], _moves + 1);
            return true;
        }
    }

    /// <summary>The daemon that is being left answers a question from before. The next one knows that it may, and lets nobody else have the locks before that time is over.</summary>
    private void TakeFromFormer(LockTime time)
    {
        if (_isOver || (long)time.Sent > _leftAt || Left <= TimeSpan.Zero) return;
        var run = TimeSpan.FromMilliseconds(time.RunMs);
        if (run - _time.GetElapsedTime((long)time.Sent) <= Left) return;   // it has given the session away
        (_asked, _run) = ((long)time.Sent, run);
        if (_granted > 0) _alarm.CancelAfter(Left > TimeSpan.Zero ? Left : TimeSpan.Zero);
    }

    /// <summary>Counts an internal error. A session that holds locks would otherwise move between failing daemons for ever.</summary>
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

    /// <summary>Another daemon has said all that it knows of this session. It has lost what that does not know, and asks again for what it waits for.</summary>
    private void Arrive()
    {
        lock (_gate)
        {
            if (_foundThere is not { } found) return;

            // To end and to begin a call takes long on a busy machine, and the question for time waits for this lock.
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
