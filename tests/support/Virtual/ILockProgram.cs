using Membership.Dlm;

namespace Membership.Virtual;

/// <summary>A program that uses locks, as its machine and those who judge see it: one that draws what it does (<see cref="LockProgram"/>), or one that is told.</summary>
internal interface ILockProgram
{
    /// <summary>Locks that were held.</summary>
    int Grants { get; }

    /// <summary>It may act on this name in this mode now; null: it may not.</summary>
    LockMode? Holds(string name);

    /// <summary>This session of this start of a daemon is its own.</summary>
    bool Is(Host daemon, uint session, int generation);

    /// <summary>Its daemon says something.</summary>
    void Hear(LockEvent news);

    /// <summary>Gives back what it has, and wants nothing more.</summary>
    void End();

    /// <summary>Its machine has no power: it knows nothing any more, and nobody hears of that.</summary>
    void LosePower();
}
