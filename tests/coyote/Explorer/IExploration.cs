using System.Runtime.CompilerServices;

namespace Membership.Explorer;

/// <summary>
/// The only source of nondeterminism in a schedule test. The test requests every choice here, so the implementation controls the schedule.
/// </summary>
/// <remarks>
/// A test must be a deterministic function of its choices: it uses virtual time, and no real threads or clocks. Schedule choices
/// (<c>PickNext</c>) are distinct from data choices (<see cref="NextInteger"/>), because priorities, delay bounds and shrinking treat them
/// differently. By convention, the first actor, false and 0 are the normal case, and the last options are faults. Shrinking prefers the
/// normal case, and a replay chooses it after the end of its trace. Any call may throw to end the iteration (step bound reached, state
/// already explored, assertion failed). Let that exception propagate: use <c>finally</c>, not <c>catch</c>.
/// </remarks>
public interface IExploration
{
    /// <summary>Chooses a boolean value (a data choice).</summary>
    bool NextBoolean();

    /// <summary>Chooses a non-negative integer (a data choice).</summary>
    /// <param name="exclusiveMax">The exclusive upper bound of the result. Must be at least 1.</param>
    int NextInteger(int exclusiveMax);

    /// <summary>Chooses which of the enabled actors runs next (a schedule choice).</summary>
    /// <param name="enabledActors">
    /// The ids of the enabled actors, at least one. The same earlier choices must lead to the same ids in the same order.
    /// </param>
    /// <returns>An index into <paramref name="enabledActors"/>.</returns>
    int PickNext(ReadOnlySpan<int> enabledActors);

    /// <summary>
    /// Chooses which pending event runs next (a schedule choice). Each event has a location, such as a node or link. Events at the same
    /// location race, and events at different locations commute.
    /// </summary>
    /// <param name="enabledEvents">The ids of the pending events, at least one. The same earlier choices must lead to the same ids.</param>
    /// <param name="locations">The location of each event, in the same order.</param>
    /// <returns>An index into <paramref name="enabledEvents"/>.</returns>
    int PickNext(ReadOnlySpan<int> enabledEvents, ReadOnlySpan<int> locations);

    /// <summary>
    /// Reports a hash of the test's whole state. The explorer uses it to measure coverage and to prune an exhaustive search.
    /// </summary>
    void Observe(ulong stateHash);

    /// <summary>Ends the iteration as failed unless <paramref name="condition"/> holds.</summary>
    /// <param name="condition">The condition that must hold.</param>
    /// <param name="message">Names the invariant. Failures whose messages differ only in digits count as the same failure.</param>
    void Assert(bool condition, string message);

    /// <summary>Works like <see cref="Assert(bool, string)"/>, but formats the message only if the condition is false.</summary>
    void Assert(bool condition, [InterpolatedStringHandlerArgument(nameof(condition))] ref AssertionMessageHandler message)
    {
        if (!condition) Assert(false, message.ToString());
    }

    /// <summary>
    /// Makes a liveness monitor hot, which means that some event must eventually happen. <see cref="Cold"/> must follow within the liveness
    /// bound (a number of fairly scheduled steps).
    /// </summary>
    void Hot(string monitor);

    /// <summary>Makes a liveness monitor cold, which means that the awaited event has happened.</summary>
    void Cold(string monitor);

    /// <summary>
    /// Whether the test should describe each step with <see cref="Log"/>. True in a replay that is printed, and false during a search,
    /// where formatting text would waste time.
    /// </summary>
    bool IsLogging { get; }

    /// <summary>Logs one line that describes the current step of a replay. Logging never affects a choice.</summary>
    void Log(string line);
}
