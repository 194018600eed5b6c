namespace Membership.Explorer;

/// <summary>The kind of nondeterministic choice that a test requests from the explorer.</summary>
public enum ChoiceKind : byte
{
    /// <summary>The choice of the actor or event that runs next.</summary>
    Schedule,

    /// <summary>The choice of a boolean value.</summary>
    Boolean,

    /// <summary>The choice of an integer value.</summary>
    Integer,
}

/// <summary>One recorded choice of an iteration. A choice with only one option is not recorded.</summary>
/// <param name="Kind">The kind of choice.</param>
/// <param name="Value">The chosen option: an index for a schedule choice, 0 or 1 for a boolean, or the integer.</param>
/// <param name="OptionCount">The number of options, or 0 if unknown, as in a trace that was parsed from text.</param>
/// <param name="Actor">For a schedule choice, the id of the chosen actor or event.</param>
/// <param name="Location">
/// For a schedule choice, the location (such as a node or link) of the chosen event. An actor's location is its id.
/// </param>
public readonly record struct RecordedChoice(ChoiceKind Kind, int Value, int OptionCount = 0, int Actor = 0, int Location = 0)
{
    /// <summary>Returns a decision of the same kind with a different value and an unknown actor.</summary>
    public RecordedChoice WithValue(int value) => new(Kind, value);
}
