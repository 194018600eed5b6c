using Membership.V1;

namespace Membership.Web;

/// <summary>The state at an event, as in <see cref="GetStateAtResponse"/>. It has only names and codes, so needs no redaction.</summary>
internal sealed record PagePastState(
    bool IsKnown, bool IsQuorate, IEnumerable<string> Members, IEnumerable<string> Absent, IEnumerable<string> Standby,
    IEnumerable<PagePastResource> Resources)
{
    public static PagePastState From(GetStateAtResponse state) => new(
        state.IsKnown, state.IsQuorate, state.Members, state.Absent, state.Standby,
        state.Resources.Select(static each => new PagePastResource(each.Name, each.State, each.Owner, each.IsDown)));
}

internal sealed record PagePastResource(string Name, string State, string Owner, bool IsDown);
