namespace Membership.Client;

/// <summary>Identifies one run of a consumer resource in this process.</summary>
/// <param name="Name">The name of the resource.</param>
/// <param name="Number">
/// The fencing token, which increases with each start on any node. Send it with every external write. A store that rejects tokens lower
/// than the highest it has seen is safe even from a paused process that does not yet know that another has taken over. The number exceeds
/// 2^53: send and store it as a 64-bit integer or a string, because JavaScript, Lua and many JSON parsers round it.
/// </param>
public sealed record FailoverHold(string Name, ulong Number);
