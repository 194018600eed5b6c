using System.Globalization;
using System.Text.Json;
using Membership.V1;

namespace Membership.Cli.Resources;

/// <summary>Formats resources as sentences, tables or JSON, showing nodes by name.</summary>
internal sealed class ResourceText(ResourceTable table)
{
    /// <summary>The maximum number of down resources described individually. The rest are only counted, so that one lost node does not fill the screen.</summary>
    public const int SentencesMax = 6;

    /// <summary>Returns the name of a node, or null for ID 0 (no node).</summary>
    public string? NameOf(uint node) => node == 0 ? null : table.Nodes.FirstOrDefault(each => each.Node == node)?.Name ?? $"#{node}";

    /// <summary>Formats a resource's state and owner, such as <c>running on n1</c> or <c>stopped</c>.</summary>
    public string Phrase(ResourceStatus resource) => NameOf(resource.Owner) is { } owner ? $"{Words.Of(resource.State)} on {owner}" : Words.Of(resource.State);

    /// <summary>Describes a resource's state and its reason, such as <c>web is blocked: n3 is lost and may still run it</c>.</summary>
    public string Sentence(ResourceStatus resource) =>
        $"{resource.Name} is {Phrase(resource)}{(resource.Reason.Length > 0 ? $": {resource.Reason.TrimEnd('.')}" : "")}";

    /// <summary>Adds the resource table of <c>mbr status</c> to a screen. Adds nothing if no resources are configured or pending.</summary>
    /// <param name="screen">The screen to append to.</param>
    /// <param name="hasSentences">Whether to describe resource problems below the table, because no problem list shows them.</param>
    public void AddShort(Screen screen, bool hasSentences)
    {
        if (table.Resources.Count == 0 && !(hasSentences && table.Nodes.Any(static node => node.SectionDiffers)))
            return;
        screen.Line();
        if (table.Resources.Count > 0)
        {
            var rows = new Table("RESOURCE", "TYPE", "STATE", "OWNER");
            foreach (var resource in table.Resources)
                rows.Row(ShortRow(resource));
            rows.WriteTo(screen);
        }
        if (hasSentences) AddSentences(screen);
    }

    /// <summary>Draws the full resource table for <c>mbr resource list</c>.</summary>
    public Screen Draw(Terminal terminal)
    {
        var rows = new Table("RESOURCE", "TYPE", "STATE", "OWNER", "OPERATOR", "FAILURES");
        foreach (var resource in table.Resources)
            rows.Row([.. ShortRow(resource), new Span(Said(resource) is [_, ..] said ? string.Join(", ", said) : "-"), Failures(resource)]);
        var screen = rows.ToScreen(terminal);
        if (table.Resources.Count == 0)
            screen.Line(new Span($" {Symbols.Of(terminal).Bar} no resources: the active configuration has no `resources:` section"));
        else if (!table.Quorate)
            screen.Line(new Span($" {Symbols.Of(terminal).Bar} this partition has no quorum; showing the last known state.", Tone.Warning));
        AddSentences(screen);
        return screen;
    }

    /// <summary>Draws all details of one resource for <c>mbr resource show</c>.</summary>
    public Screen Draw(ResourceStatus resource, Terminal terminal)
    {
        var bar = Symbols.Of(terminal).Bar;
        var screen = new Screen(terminal);
        AddHeadline(screen, resource);
        if (resource.Reason.Length > 0)
            screen.Line(new Span($" {bar} {resource.Reason.TrimEnd('.')}."));
        if (resource.Wanted != resource.Owner)
            screen.Line(new Span($" {bar} it should run on {NameOf(resource.Wanted) ?? "no node"}."));
        foreach (var said in Said(resource))
            screen.Line(new Span($" {bar} {said} by an operator."));
        foreach (var failure in resource.Failures)
            screen.Line(new Span($" {bar} {Times(failure)} on {NameOf(failure.Node)}, last error: {failure.Reason.TrimEnd('.')}.", Tone.Warning));
        screen.Line(new Span($" {bar} hold {Number(resource.Hold)} (fencing token)", Tone.Dim));
        return screen;
    }

    /// <summary>Draws the explanation of a resource's placement for <c>mbr why</c>.</summary>
    public Screen Draw(ExplainResourceResponse why, Terminal terminal)
    {
        var symbols = Symbols.Of(terminal);
        var screen = new Screen(terminal);
        AddHeadline(screen, why.Resource);
        screen.Line(new Span($" {symbols.Bar} {why.Decision.TrimEnd('.')}."));
        screen.Line();
        var names = why.Nodes.Select(static node => new Span(node.Name).Width).DefaultIfEmpty().Max();
        foreach (var node in why.Nodes) // Not a Table: a narrow terminal would drop the last column, which holds the reason.
        {
            var (word, tone) = node.Chosen ? ("chosen", Tone.Good) : node.Possible ? ("possible", Tone.Normal) : ("not possible", Tone.Warning);
            var name = new Span(node.Name);
            screen.Line(new Span(" "), name, new Span(new string(' ', names - name.Width + 2)), new Span(word.PadRight(14), tone), new Span(node.Reason));
        }
        if (why.Changes.Count == 0)
            return screen;
        screen.Line();
        screen.Line(new Span(" what would change this placement:"));
        foreach (var change in why.Changes)
            screen.Line(new Span($" {symbols.Bar} {change}"));
        return screen;
    }

    /// <summary>Writes the resource fields used by <c>mbr status --json</c> into the current JSON object.</summary>
    public void WriteShort(Utf8JsonWriter json, ResourceStatus resource)
    {
        json.WriteString("name", resource.Name);
        json.WriteString("type", resource.Type);
        json.WriteString("state", Words.Of(resource.State));
        json.WriteString("owner", NameOf(resource.Owner)); // Null if the resource has no owner.
        json.WriteString("reason", resource.Reason);
    }

    /// <summary>Writes all fields of a resource into the current JSON object.</summary>
    public void WriteFields(Utf8JsonWriter json, ResourceStatus resource)
    {
        WriteShort(json, resource);
        json.WriteNumber("hold", resource.Hold);
        json.WriteString("wanted", NameOf(resource.Wanted));
        json.WriteBoolean("stopped", resource.Stopped);
        json.WriteBoolean("held", resource.Held);
        json.WriteString("moved_to", NameOf(resource.MovedTo));
        json.WriteBoolean("needs_operator", resource.NeedsOperator);
        json.WriteObjects("failures", resource.Failures, failure =>
        {
            json.WriteString("node", NameOf(failure.Node));
            json.WriteNumber("count", failure.Count);
            json.WriteString("reason", failure.Reason);
        });
    }

    /// <summary>Writes the fields of a node into the current JSON object.</summary>
    public static void WriteFields(Utf8JsonWriter json, ResourceNode node)
    {
        json.WriteNumber("id", node.Node);
        json.WriteString("name", node.Name);
        json.WriteBoolean("present", node.Present);
        json.WriteBoolean("standby", node.Standby);
        json.WriteBoolean("confirmed_down", node.ConfirmedDown);
        json.WriteBoolean("section_differs", node.SectionDiffers);
        json.WriteBoolean("keeper_missing", node.KeeperMissing);
        if (node.MissingSinceUnixMs > 0) json.WriteString("missing_since", DateTimeOffset.FromUnixTimeMilliseconds(node.MissingSinceUnixMs));
    }

    /// <summary>Writes the names of the nodes with a different resources section or no keeper into the JSON object of <c>mbr status --json</c>.</summary>
    public void WriteNodes(Utf8JsonWriter json)
    {
        json.WriteArray("section_differs", table.Nodes.Where(static node => node.SectionDiffers), node => json.WriteStringValue(node.Name));
        json.WriteArray("keeper_missing", table.Nodes.Where(static node => node.KeeperMissing), node => json.WriteStringValue(node.Name));
    }

    /// <summary>Returns whether a resource should be running but is not, and will not recover soon by itself. This includes a resource whose keeper disappeared during a stop.</summary>
    public static bool IsDown(ResourceStatus resource) => resource.State is ResourceState.Failed or ResourceState.Blocked || resource.NeedsOperator;

    private static string Number(ulong number) => number.ToString(CultureInfo.InvariantCulture);

    private static string Times(ResourceFailures failure) => failure.Count == 1 ? "failed once" : $"failed {Number(failure.Count)} times";

    private static Tone ToneOf(ResourceStatus resource) => resource.State switch
    {
        ResourceState.Running => Tone.Good,
        ResourceState.Starting or ResourceState.Stopping or ResourceState.Unknown => Tone.Warning,
        ResourceState.Failed or ResourceState.Blocked => Tone.Bad,
        _ => Tone.Normal,
    };

    private void AddHeadline(Screen screen, ResourceStatus resource)
    {
        var symbols = Symbols.Of(screen.Terminal);
        var symbol = IsDown(resource) ? symbols.Cross : resource.State is ResourceState.Starting or ResourceState.Stopping or ResourceState.Unknown ? symbols.Triangle : symbols.Dot;
        screen.Line(new Span($" {resource.Name} ({resource.Type})  "), new Span($"{symbol} {Phrase(resource)}", ToneOf(resource)));
    }

    private Span[] ShortRow(ResourceStatus resource) =>
        [new(resource.Name), new(resource.Type), new(Words.Of(resource.State), ToneOf(resource)), new(NameOf(resource.Owner) ?? "-")];

    private List<string> Said(ResourceStatus resource)
    {
        var said = new List<string>();
        if (resource.Stopped)
            said.Add("stopped");
        if (resource.Held)
            said.Add("held");
        if (NameOf(resource.MovedTo) is { } node)
            said.Add($"moved to {node}");
        return said;
    }

    private Span Failures(ResourceStatus resource) => resource.Failures.Count == 0
        ? new Span("-")
        : new Span(string.Join(", ", resource.Failures.Select(failure => $"{NameOf(failure.Node)}: {Number(failure.Count)}")), Tone.Warning);

    // Describes resources that are down, nodes in standby, and nodes with a different resources section or no keeper.
    private void AddSentences(Screen screen)
    {
        var symbols = Symbols.Of(screen.Terminal);
        var down = table.Resources.Where(IsDown).ToList();
        var standby = table.Nodes.Where(static node => node.Standby).ToList();
        foreach (var resource in down.Take(SentencesMax))
            screen.Line(new Span($" {symbols.Bar} {Sentence(resource)}."));
        if (down.Count > SentencesMax)
            screen.Line(new Span($" {symbols.Bar} {down.Count - SentencesMax} more are not running."));
        foreach (var node in standby)
            screen.Line(new Span($" {symbols.Bar} {node.Name} is in standby: it runs no resources."));
        var isInForceNowhere = table.Nodes.Count(static node => node.SectionDiffers) > 1 && table.Nodes.All(static node => node.SectionDiffers || !node.Present);
        AddNodes(screen, static node => node.SectionDiffers, (names, has, _) =>
            $"{names} {has} {(isInForceNowhere ? "different `resources:` sections" : "a `resources:` section that differs from the active one")}. A section takes effect when all members have it. Copy the correct file to each node, then run once: mbr config reload");
        AddNodes(screen, static node => node.KeeperMissing && !node.SectionDiffers, static (names, has, there) =>   // A node without the section may not need a keeper yet.
            $"{names} {has} no responding keeper and cannot start resources. On {there}: systemctl start membership-keeper");
        var next = down.Take(1).Select(static resource => $"mbr why {resource.Name}").Concat(standby.Take(1).Select(static node => $"mbr node online {node.Name}")).ToList();
        if (next.Count > 0)
            screen.Line(new Span($" {symbols.Corner} next: {string.Join($" {symbols.Separator} ", next)}"));
    }

    private void AddNodes(Screen screen, Func<ResourceNode, bool> isAmiss, Func<string, string, string, string> sentence)
    {
        List<string> names = [.. table.Nodes.Where(isAmiss).Select(static node => node.Name)];
        if (names.Count == 0)
            return;
        var text = names.Count == 1 ? sentence(names[0], "has", "that node") : sentence(NameList.Of(names), "have", "those nodes");
        screen.Line(new Span($" {Symbols.Of(screen.Terminal).Bar} {text}", Tone.Warning));
    }
}
