namespace Membership.Virtual;

/// <summary>What programs of a run do with locks when there are many.</summary>
public sealed record Contention
{
    /// <summary>Programs on each machine.</summary>
    public required int Programs { get; init; }

    /// <summary>Names that all of them want.</summary>
    public required int Names { get; init; }

    /// <summary>So many are asked for at once, at most.</summary>
    public required int TogetherMax { get; init; }

    /// <summary>Pieces of work that a program has at a time.</summary>
    public required int WorksMax { get; init; }

    /// <summary>Longest time that a piece of work takes, in nanoseconds.</summary>
    public required long WorkMax { get; init; }

    /// <summary>Daemons take so little at a time that a program may find nobody to go to before its time is over.</summary>
    public required bool IsTight { get; init; }

    /// <summary>Programs go to another node when theirs fails, and at times without need.</summary>
    public required bool Moves { get; init; }
}
