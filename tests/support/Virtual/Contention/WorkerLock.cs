using Membership.Dlm;

namespace Membership.Virtual;

/// <summary>A lock that a program has, or has asked for.</summary>
internal sealed class WorkerLock(Worker worker, ulong request, string name, LockMode mode)
{
    public Worker Worker { get; } = worker;

    public ulong Request { get; } = request;

    public string Name { get; } = name;

    /// <summary>What it was asked for in, or last granted.</summary>
    public LockMode Mode { get; set; } = mode;

    public bool Waits { get; init; } = true;

    /// <summary>It may stay with the program when nobody uses it, and nobody else wants it.</summary>
    public bool Keeps { get; init; }

    public ushort Slots { get; init; } = 1;

    public ulong FirstOfWork { get; init; }

    /// <summary>The question for it has its answer.</summary>
    public bool IsGranted { get; set; }

    public ulong Token { get; set; }

    /// <summary>What the program acts on; null: it was not granted, or there was no time for it yet.</summary>
    public LockMode? Held { get; set; }

    /// <summary>It has asked for another mode, and has no answer yet.</summary>
    public bool IsConverting { get; set; }

    /// <summary>Nobody uses it, and it was not given back.</summary>
    public bool IsKept { get; set; }

    /// <summary>Somebody else wants it.</summary>
    public bool IsWanted { get; set; }

    /// <summary>The value that came with the last answer; null: it is in doubt.</summary>
    public byte[]? Found { get; set; }

    /// <summary>What the program has left for the next one; null: nothing.</summary>
    public byte[]? Written { get; set; }

    /// <summary>By the clock of its program it may be acted on now.</summary>
    public bool IsActing => Held is not null && Worker.HasTime;

    /// <summary>As it is asked for.</summary>
    public LockOperation.Acquire Question(uint session) => new(session, Request, Name, Mode, Waits, Keeps, Slots, FirstOfWork);

    public override string ToString() => $"{Name} {Mode} by {Request}{(Held is { } held ? $", acts on {held}" : IsGranted ? ", granted" : ", waits")}{(IsConverting ? ", converts" : "")}";
}
