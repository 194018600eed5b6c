using System.Text.Json;

namespace Membership.EndToEnd.Browser;

/// <summary>The diagram at one event, as <c>timeline.cjs</c> has read it from the screen.</summary>
internal sealed record DrawnState(string Position, string Text, string Summary, DrawnNode[] Nodes, DrawnResource[] Resources)
{
    public static List<DrawnState> ReadAll(string file) =>
        JsonSerializer.Deserialize<List<DrawnState>>(File.ReadAllText(file), JsonSerializerOptions.Web) ?? [];
}

internal sealed record DrawnNode(string Name, string Note);

/// <param name="Note">Empty for a running resource, and otherwise such as <c>stopped</c> or <c>down (starting)</c>.</param>
internal sealed record DrawnResource(string Name, string Owner, string Note, bool IsRed)
{
    public bool IsDown => IsRed && Note.StartsWith("down (", StringComparison.Ordinal);

    public string State => IsDown ? Note["down (".Length..^1] : Note is "" ? "running" : Note;
}
