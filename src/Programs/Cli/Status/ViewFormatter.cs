using Membership.V1;

namespace Membership.Cli.Status;

/// <summary>Formats a membership view as a line of text.</summary>
internal static class ViewFormatter
{
    /// <summary>Formats a view as one line, such as <c>view 43 (4.2b.9f3c51d0) members n4 n5, left n1 n2 n3</c>.</summary>
    public static string FormatLine(View view)
    {
        var kind = view.Transitional ? "transitional view" : "view";
        var line = $"{kind} {view.Number} ({view.Id}) members {FormatMembers(view.Members)}";
        if (view.Joined.Count > 0)
            line += $", joined {FormatMembers(view.Joined)}";
        if (view.Left.Count > 0)
            line += $", left {FormatMembers(view.Left)}";
        return line;
    }

    /// <summary>Joins the members' names, using the node ID for a member without a name.</summary>
    public static string FormatMembers(IEnumerable<ViewMember> members) =>
        string.Join(' ', members.Select(static member => member.Name.Length > 0 ? member.Name : $"#{member.Node}"));
}
