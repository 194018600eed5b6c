namespace Membership.Virtual;

/// <summary>How long keepers and programs of a run take; all in nanoseconds. Each time is drawn between the shortest one and these.</summary>
public sealed record KeeperHabits
{
    /// <summary>Until a keeper tells a new daemon what it has.</summary>
    public required long AnswerMax { get; init; }

    /// <summary>Until a program that was started works.</summary>
    public required long StartMax { get; init; }

    /// <summary>Until a program that was asked to stop is gone.</summary>
    public required long StopMax { get; init; }
}
