namespace Membership.EndToEnd.Generative;

/// <summary>A fault or an operation that a round can draw.</summary>
/// <param name="Name">The name by which MEMBERSHIP_STEPS selects it.</param>
internal sealed record Step(string Name, Func<Round, Task> PlayAsync);
