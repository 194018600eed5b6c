using System.Collections.Concurrent;
using Grpc.Core;
using Membership.Daemon.Ring;
using Membership.Daemon.Streams;
using Membership.Grpc.Errors;
using Membership.Links;
using Proto = Membership.V1;

namespace Membership.Daemon.Locks;

/// <summary>Serves locks to clients that use unary calls instead of a stream. Their sessions live as long as they renew their leases, at this node or another one.</summary>
/// <param name="host">The ring thread, which owns the lock manager.</param>
/// <param name="feed">Routes lock events to the sessions.</param>
/// <param name="names">Issues and verifies session names.</param>
/// <param name="programs">Limits the number of lock clients.</param>
/// <param name="time">The clock for timeouts.</param>
internal sealed class CalledLocks(RingHost host, LockFeed feed, SessionNames names, StreamGate programs, TimeProvider time)
{
    /// <summary>The interval at which the daemon renews a session on the client's behalf while a call waits for its lock.</summary>
    private static readonly TimeSpan AskPause = TimeSpan.FromMilliseconds(50);

    private const string TakenAway = "this node was partitioned from the cluster, or an operator revoked the locks";

    private readonly ConcurrentDictionary<string, Lazy<Task<CalledProgram>>> _coming = new(StringComparer.Ordinal);
    private readonly ConcurrentDictionary<string, CalledProgram> _sessions = new(StringComparer.Ordinal);
    private readonly EmptySessions _empty = new();

    public async Task<Proto.TryLockResponse> TryAsync(Proto.TryLockRequest request, CancellationToken cancellationToken)
    {
        var acquire = new Proto.LockAcquire { Request = 1, Name = request.Name, Mode = request.Mode, Slots = request.Slots, NoWait = request.WaitMs == 0 };
        if (LockRequests.Mistake(new Proto.HoldRequest { Acquire = acquire }) is { } mistake) throw RichError.Of(StatusCode.InvalidArgument, "LOCK_INVALID", mistake).ToException();
        var (program, answer, began) = await AskAsync(request.Session, request.Request, acquire);
        try
        {
            var told = await WaitAsync(program, acquire.Request, answer, TimeSpan.FromMilliseconds(request.WaitMs), cancellationToken);
            if (told?.Granted is { } granted)
            {
                var (run, left) = await TimeOfAsync(program, acquire.Request, began, cancellationToken);
                return new Proto.TryLockResponse { Session = program.Name, Request = acquire.Request, Granted = granted, RunMs = run, LeftMs = left };
            }

            if (told is null) await ReleaseAsync(program, acquire.Request);
            program.Forget(acquire.Request);
            if (request.Session.Length == 0) await CloseAsync(program, isKnown: true);   // a client that only polls must not leave sessions behind
            var refused = told?.Refused ?? new Proto.LockRefused { Request = acquire.Request, Reason = Proto.LockRefusal.Busy, Message = NotFree(program, request.WaitMs) };
            return new Proto.TryLockResponse { Session = program.Name, Request = acquire.Request, Refused = refused };
        }
        catch (OperationCanceledException)
        {
            await ReleaseAsync(program, acquire.Request);   // the caller is gone and would never learn of a grant
            throw;
        }
    }

    /// <summary>Releases a lock whose grant could not be delivered, because the caller of <see cref="TryAsync"/> has disconnected.</summary>
    public async Task GiveBackAsync(Proto.TryLockResponse unheard)
    {
        if (_sessions.TryGetValue(unheard.Session, out var program)) await ReleaseAsync(program, unheard.Request);
    }

    public async Task<Proto.ExtendLocksResponse> ExtendAsync(Proto.ExtendLocksRequest request, CancellationToken cancellationToken)
    {
        var program = await FindAsync(request.Session);
        var left = await host.ActAsync(loop => Speak(loop, program) ? program.Until - loop.Now : TimeSpan.Zero, cancellationToken).OrStopped();
        return left.TotalMilliseconds >= 1 ? new Proto.ExtendLocksResponse { Session = program.Name, RunMs = (uint)left.TotalMilliseconds } : throw LockErrors.Lost(program.End ?? TakenAway);
    }

    public async Task UnlockAsync(Proto.UnlockRequest request)
    {
        var program = await FindAsync(request.Session);
        if (request.Request > 0) await ReleaseAsync(program, request.Request);
        else await CloseAsync(program, isKnown: false);
    }

    /// <summary>Renews the named session and submits the request to the total order. Opens a new session if none is named, or if the named one ended without holding locks.</summary>
    private async Task<(CalledProgram Program, Task<Proto.HoldResponse> Answer, Instant Began)> AskAsync(string session, ulong number, Proto.LockAcquire acquire)
    {
        while (true)
        {
            var program = session.Length == 0 ? await OpenAsync() : await FindAsync(session);
            (acquire.Request, var answer) = program.Ask(number);
            var began = await host.ActAsync(
                loop =>
                {
                    if (!Speak(loop, program)) return (Instant?)null;
                    if (number > 0 && program.HasGivenBack(number)) program.Refuse(number, Proto.LockRefusal.Invalid, $"lock {number} was released before its request arrived");
                    else LockHearing.Hear(loop.Node, loop.Now, loop, program.Session, program, new Proto.HoldRequest { Acquire = acquire });
                    return loop.Now;
                },
                CancellationToken.None).OrStopped();
            if (began is { } known) return (program, answer, known);
            program.Forget(acquire.Request);
            if (program.End is null || program.HasSomething) throw LockErrors.Lost(program.End ?? TakenAway);
        }
    }

    /// <summary>Renews the client's session. Returns false if the session has ended.</summary>
    private static bool Speak(RingLoop loop, CalledProgram program)
    {
        if (loop.Node.ExtendLocks(loop.Now, program.Session, loop) is not { } until) return false;
        program.Spoke(loop.Now, until);
        return true;
    }

    /// <summary>
    /// Waits for the response to a lock request, and returns null on timeout. A try-lock has no timeout and is answered once it is known whether the lock is free.
    /// A client without locks is renewed automatically while it waits. A client that holds other locks must renew them itself, because it may be frozen.
    /// </summary>
    private async Task<Proto.HoldResponse?> WaitAsync(CalledProgram program, ulong request, Task<Proto.HoldResponse> answer, TimeSpan limit, CancellationToken cancellationToken)
    {
        for (var began = time.GetTimestamp(); !answer.IsCompleted;)
        {
            if (limit > TimeSpan.Zero && time.GetElapsedTime(began) >= limit) return null;
            await ((Task)answer).WaitAsync(AskPause, time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            cancellationToken.ThrowIfCancellationRequested();
            var mayWait = await host.ActAsync(loop => program.HasBeside(request) ? loop.Now < program.AnswersBy : Speak(loop, program), cancellationToken).OrStopped();
            if (!mayWait && !answer.IsCompleted && program.End is null) return null;
        }

        return await answer;
    }

    /// <summary>Returns how long the client may use a newly granted lock, in milliseconds: counted from the arrival of its request, and counted from now.</summary>
    private async Task<(uint Run, uint Left)> TimeOfAsync(CalledProgram program, ulong request, Instant began, CancellationToken cancellationToken)
    {
        var (run, left) = await host.ActAsync(
            loop =>
            {
                if (!program.HasBeside(request)) Speak(loop, program);
                return program.HasLeft ? default : (program.Until - began, program.Until - loop.Now);
            },
            cancellationToken).OrStopped();
        return program.End is null && left.TotalMilliseconds >= 1 ? ((uint)run.TotalMilliseconds, (uint)left.TotalMilliseconds) : throw LockErrors.Lost(program.End ?? (program.HasLeft ? "another call of this client has released all its locks" : TakenAway));
    }

    private static string NotFree(CalledProgram program, uint waitMs) =>
        program.HasSomething ? "the lock was not free, and the session did not renew its other locks while waiting (call ExtendLocks)" : $"the lock was not free within {waitMs} ms";

    /// <summary>Releases a lock and drops its request in one step on the ring thread. With two steps, a grant could arrive in between and be held without anyone knowing.</summary>
    private Task ReleaseAsync(CalledProgram program, ulong request) => host.ActAsync(
        loop =>
        {
            loop.Node.ReleaseLock(loop.Now, program.Session, request, loop);
            program.GiveBack(request);
        },
        CancellationToken.None).OrStopped();

    /// <summary>Returns the session with this name, and migrates it from another node first if necessary.</summary>
    private async Task<CalledProgram> FindAsync(string name)
    {
        if (_sessions.TryGetValue(name, out var known)) return known;
        var former = names.Read(name) ?? throw LockErrors.UnknownSession();
        try
        {
            return await _coming.GetOrAdd(name, _ => new Lazy<Task<CalledProgram>>(() => BringAsync(name, former))).Value;   // concurrent calls of one client share a single migration
        }
        finally
        {
            _coming.TryRemove(name, out _);
        }
    }

    private async Task<CalledProgram> BringAsync(string name, Dlm.SessionId former)
    {
        if (_sessions.TryGetValue(name, out var known)) return known;   // another call has just migrated it
        if (_empty.TryTake(name)) return Known(name, await OpenAsync(name));
        var program = await OpenAsync(name);
        var isTaken = await host.ActAsync(loop => loop.Node.ResumeLocks(loop.Now, program.Session, former, loop), CancellationToken.None).OrStopped();
        if (isTaken)
        {
            await program.Resumed;
            await host.ActAsync(
                loop =>
                {
                    foreach (var asked in loop.Node.ForgetAskedElsewhere(loop.Now, program.Session, loop)) program.Forget(asked);   // no call on this node is waiting for these requests
                },
                CancellationToken.None).OrStopped();
        }

        if (program is { End: null, HasSomething: true }) return Known(name, program);
        Forget(program);
        throw isTaken
            ? LockErrors.Lost("this session no longer holds any locks: they were released or lost, or its daemon has left the cluster")
            : LockErrors.TooManyUnderWay();
    }

    /// <summary>Makes a migrated session available to other calls under its former name. This must not happen before its locks are known, or those calls would wrongly assume that no lock was lost.</summary>
    private CalledProgram Known(string formerName, CalledProgram program)
    {
        _sessions[formerName] = program;
        if (program.End is not { } why) return program;
        _sessions.TryRemove(formerName, out _);
        throw LockErrors.Lost(why);
    }

    private async Task<CalledProgram> OpenAsync(string? formerName = null)
    {
        var program = new CalledProgram(Retire) { Place = programs.Enter(), FormerName = formerName };
        var id = await host.ActAsync(
            loop =>
            {
                program.Session = loop.Node.OpenLocks(loop.Now, loop);
                feed.Add(program.Session, program);
                return loop.Node.Locks.IdOf(program.Session);
            },
            CancellationToken.None).OrStopped();
        program.Name = names.Of(id);
        _sessions[program.Name] = program;
        return program;
    }

    /// <summary>Closes a session and releases all its locks.</summary>
    private async Task CloseAsync(CalledProgram program, bool isKnown)
    {
        await host.ActAsync(
            loop =>
            {
                loop.Node.CloseLocks(loop.Now, program.Session, loop);
                program.HasLeft = true;
            },
            CancellationToken.None).OrStopped();
        if (isKnown) Retire(program);
        else Forget(program);
    }

    /// <summary>Removes a session that has ended. Its name stays usable only if it held no locks, so that a returning client always learns of lost locks.</summary>
    private void Retire(CalledProgram program)
    {
        Forget(program);
        if (program.HasSomething) return;
        _empty.Add(program.Name);
        if (program.FormerName is { } former) _empty.Add(former);
    }

    private void Forget(CalledProgram program)
    {
        _sessions.TryRemove(program.Name, out _);
        if (program.FormerName is { } former) _sessions.TryRemove(former, out _);
        feed.Remove(program.Session);
        program.Place.Dispose();
    }
}
