namespace Membership.Client;

/// <summary>One start of a resource in this program.</summary>
/// <param name="Name">Of the resource.</param>
/// <param name="Number">
/// Rises with each start, on whatever node it is. Send it along with all that is written elsewhere: a store that has seen a higher number and refuses this one is safe even from a program that
/// was frozen and does not know yet that another one has taken over.
/// The number exceeds 2^53: send and store it as a 64-bit integer or a string, because JavaScript, Lua and many JSON parsers round it.
/// </param>
public sealed record FailoverHold(string Name, ulong Number);
