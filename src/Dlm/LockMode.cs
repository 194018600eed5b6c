namespace Membership.Dlm;

/// <summary>The six classic lock modes of a distributed lock manager (NL, CR, CW, PR, PW, EX).</summary>
public enum LockMode : byte
{
    /// <summary>Grants no access and conflicts with nothing. Serves as a placeholder on the lock.</summary>
    Null,

    /// <summary>Allows reading while others may write.</summary>
    ConcurrentRead,

    /// <summary>Allows writing alongside other concurrent writers.</summary>
    ConcurrentWrite,

    /// <summary>Allows reading and excludes all writers.</summary>
    ProtectedRead,

    /// <summary>Allows writing and excludes other writers. Concurrent readers are still allowed.</summary>
    ProtectedWrite,

    /// <summary>Excludes all other readers and writers.</summary>
    Exclusive,
}

/// <summary>The compatibility rules of the lock modes.</summary>
public static class LockModes
{
    /// <summary>The compatibility matrix: for each mode, a bit mask of the modes that may be held at the same time.</summary>
    private static ReadOnlySpan<byte> CompatibilityMasks => [0b111111, 0b011111, 0b000111, 0b001011, 0b000011, 0b000001];

    /// <summary>Returns true if two sessions may hold these modes at the same time.</summary>
    public static bool AreCompatible(LockMode one, LockMode other) => (CompatibilityMasks[(int)one] >> (int)other & 1) != 0;

    /// <summary>Returns the bit mask for one mode. Combine masks with <c>|</c>.</summary>
    internal static int ToMask(LockMode mode) => 1 << (int)mode;

    /// <summary>Returns true if the mode is compatible with every mode in the bit mask.</summary>
    internal static bool IsCompatibleWithAll(LockMode mode, int mask) => (mask & ~CompatibilityMasks[(int)mode]) == 0;

    /// <summary>
    /// Returns true if <paramref name="mode"/> is compatible with every mode that <paramref name="held"/> is compatible with.
    /// </summary>
    internal static bool IsNoStrongerThan(LockMode mode, LockMode held) =>
        (CompatibilityMasks[(int)held] & ~CompatibilityMasks[(int)mode]) == 0;

    /// <summary>
    /// Returns true for ConcurrentWrite and stronger modes, whose grants carry fencing tokens. Any two modes that are compatible with such
    /// a mode are compatible with each other. So while a member holds it, a compatible grant cannot conflict with an unknown holder outside
    /// the view.
    /// </summary>
    public static bool HasFencingToken(LockMode mode) => mode >= LockMode.ConcurrentWrite;

    /// <summary>
    /// Returns the mode that a holder may rely on during a conversion: the strongest one that both the held and the requested mode cover.
    /// </summary>
    public static LockMode ModeDuringConversion(LockMode held, LockMode wanted) =>
        IsNoStrongerThan(held, wanted) ? held : IsNoStrongerThan(wanted, held) ? wanted : LockMode.ConcurrentRead;
}
