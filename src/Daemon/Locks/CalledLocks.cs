using System.Collections.Concurrent;
using Grpc.Core;
using Membership.Daemon.Ring;
using Membership.Daemon.Streams;
using Membership.Grpc.Errors;
using Membership.Links;
using Proto = Membership.V1;

namespace Membership.Daemon.Locks;

/// <summary>Locks of programs that hold no call open. Their sessions live as long as they ask for time, at this node or another one.</summary>
/// <param name="host">The ring thread, which has the locks.</param>
/// <param name="feed">Brings what it says.</param>
/// <param name="names">Of sessions.</param>
/// <param name="programs">Counts them.</param>
/// <param name="time">For waiting.</param>
internal sealed class CalledLocks(RingHost host, LockFeed feed, SessionNames names, StreamGate programs, TimeProvider time)
{
    /// <summary>While a call waits for its lock its session has time: so often it is asked for.</summary>
    private static readonly TimeSpan AskPause = TimeSpan.FromMilliseconds(50);

    private const string TakenAway = "this node was cut off from the cluster, or an operator took the locks away";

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
            if (request.Session.Length == 0) await CloseAsync(program, isKnown: true);   // who only asks again and again leaves nothing behind
            var refused = told?.Refused ?? new Proto.LockRefused { Request = acquire.Request, Reason = Proto.LockRefusal.Busy, Message = NotFree(program, request.WaitMs) };
            return new Proto.TryLockResponse { Session = program.Name, Request = acquire.Request, Refused = refused };
        }
        catch (OperationCanceledException)
        {
            await ReleaseAsync(program, acquire.Request);   // nobody would know that it has the lock
            throw;
        }
    }

    /// <summary>The caller of <see cref="TryAsync"/> has gone without the answer.</summary>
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

    /// <summary>Says it in the order, in a session that has time from now on: the one of this name, or a new one where that has ended with nothing.</summary>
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
                    if (number > 0 && program.HasGivenBack(number)) program.Refuse(number, Proto.LockRefusal.Invalid, $"lock {number} was given back before it was asked for");
                    else LockHearing.Hear(loop.Node, loop.Now, loop, program.Session, program, new Proto.HoldRequest { Acquire = acquire });
                    return loop.Now;
                },
                CancellationToken.None).OrStopped();
            if (began is { } known) return (program, answer, known);
            program.Forget(acquire.Request);
            if (program.End is null || program.HasSomething) throw LockErrors.Lost(program.End ?? TakenAway);
        }
    }

    /// <summary>The program has time from now on. False: its session is over.</summary>
    private static bool Speak(RingLoop loop, CalledProgram program)
    {
        if (loop.Node.ExtendLocks(loop.Now, program.Session, loop) is not { } until) return false;
        program.Spoke(loop.Now, until);
        return true;
    }

    /// <summary>
    /// Null: it was not free in time. The first answer to a question that does not wait comes when it is known whether the lock is free. A program that has nothing has time as long as it waits; one that has locks has to ask for more
    /// meanwhile: it may be frozen.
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

    /// <summary>For how long a program may use a lock that it has just got: from when its question came, and from now on.</summary>
    private async Task<(uint Run, uint Left)> TimeOfAsync(CalledProgram program, ulong request, Instant began, CancellationToken cancellationToken)
    {
        var (run, left) = await host.ActAsync(
            loop =>
            {
                if (!program.HasBeside(request)) Speak(loop, program);
                return program.HasLeft ? default : (program.Until - began, program.Until - loop.Now);
            },
            cancellationToken).OrStopped();
        return program.End is null && left.TotalMilliseconds >= 1 ? ((uint)run.TotalMilliseconds, (uint)left.TotalMilliseconds) : throw LockErrors.Lost(program.End ?? (program.HasLeft ? "another call of this program has given all of them back" : TakenAway));
    }

    private static string NotFree(CalledProgram program, uint waitMs) =>
        program.HasSomething ? "it was not free, and this session did not ask for time for its other locks while it waited (ExtendLocks)" : $"it was not free within {waitMs} ms";

    /// <summary>On the ring thread it is one step: a grant that came in between would be held, and nobody would know of it.</summary>
    private Task ReleaseAsync(CalledProgram program, ulong request) => host.ActAsync(
        loop =>
        {
            loop.Node.ReleaseLock(loop.Now, program.Session, request, loop);
            program.GiveBack(request);
        },
        CancellationToken.None).OrStopped();

    /// <summary>The session of this name, here or brought here from the node that has it.</summary>
    private async Task<CalledProgram> FindAsync(string name)
    {
        if (_sessions.TryGetValue(name, out var known)) return known;
        var former = names.Read(name) ?? throw LockErrors.UnknownSession();
        try
        {
            return await _coming.GetOrAdd(name, _ => new Lazy<Task<CalledProgram>>(() => BringAsync(name, former))).Value;   // several calls of one program bring it once
        }
        finally
        {
            _coming.TryRemove(name, out _);
        }
    }

    private async Task<CalledProgram> BringAsync(string name, Dlm.SessionId former)
    {
        if (_sessions.TryGetValue(name, out var known)) return known;   // it has just come
        if (_empty.TryTake(name)) return Known(name, await OpenAsync(name));
        var program = await OpenAsync(name);
        var isTaken = await host.ActAsync(loop => loop.Node.ResumeLocks(loop.Now, program.Session, former, loop), CancellationToken.None).OrStopped();
        if (isTaken)
        {
            await program.Resumed;
            await host.ActAsync(
                loop =>
                {
                    foreach (var asked in loop.Node.ForgetAskedElsewhere(loop.Now, program.Session, loop)) program.Forget(asked);   // nobody waits for an answer here
                },
                CancellationToken.None).OrStopped();
        }

        if (program is { End: null, HasSomething: true }) return Known(name, program);
        Forget(program);
        throw isTaken
            ? LockErrors.Lost("this session has no locks any more: they were given back or lost, or its daemon has left the cluster")
            : LockErrors.TooManyUnderWay();
    }

    /// <summary>Other calls find it by its former name from now on, and no sooner: before it has heard what it has, they would believe that nothing is lost.</summary>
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

    /// <summary>A program wants none of its locks any more.</summary>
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

    /// <summary>A session is over. Its program may come back with its name, and has to hear of what it has lost.</summary>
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
