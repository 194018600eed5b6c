using System.Globalization;
using Membership.Cli.Problems;
using Membership.V1;

namespace Membership.Cli.Resources;

/// <summary>Formats resources as sentences or tables, showing nodes by name.</summary>
internal sealed class ResourceFormatter(ResourceTable table)
{
    /// <summary>
    /// The maximum number of down resources described individually. The rest are only counted, so that one lost node does not fill the
    /// screen.
    /// </summary>
    public const int DescribedResourcesMax = 6;

    private bool HasRoles => table.Resources.Any(static resource => resource.PrimaryRole);

    private string[] SummaryHeadings => ["RESOURCE", "TYPE", "STATE", "OWNER", .. HasRoles ? ["COPY"] : Array.Empty<string>()];

    /// <summary>Returns the name of a node, or null for ID 0 (no node).</summary>
    public string? GetNodeName(uint node) => node == 0 ? null : table.Nodes.FirstOrDefault(each => each.Node == node)?.Name ?? $"#{node}";

    /// <summary>Formats a resource's activity and the operator's intent, such as <c>running on n1 (held)</c>.</summary>
    public string FormatState(ResourceStatus resource) =>
        FormatActivity(resource) + FormatIntent(resource)
        + (resource.Copy is { } copy && CopyFormatter.FormatSummary(copy) is { Length: > 0 } summary ? $" ({summary})" : "");

    /// <summary>Formats a resource's state and owner, such as <c>running on n1</c> or <c>stopped</c>.</summary>
    public string FormatActivity(ResourceStatus resource) =>
        GetNodeName(resource.Owner) is { } owner
            ? $"{KebabCaseEnumNames.Format(resource.State)} on {owner}"
            : KebabCaseEnumNames.Format(resource.State);

    /// <summary>Describes a resource's state and its reason, such as <c>web is blocked: n3 is lost and may still run it</c>.</summary>
    public string Describe(ResourceStatus resource) =>
        $"{resource.Name} is {FormatState(resource)}"
        + ((resource is { State: ResourceState.Running, Copy: { } copy } ? copy.Detail : resource.Reason) is { Length: > 0 } reason
            ? $": {reason.TrimEnd('.')}"
            : "");

    /// <summary>Adds the resource table of <c>mbr status</c> to a screen. Adds nothing if no resources are configured.</summary>
    public void AddSummary(Screen screen)
    {
        if (table.Resources.Count == 0) return;
        screen.AddLine();
        var hasAddresses = table.Resources.Any(static resource => resource.Address.Length > 0);
        var rows = new Table(hasAddresses ? [.. SummaryHeadings, "ADDRESS"] : SummaryHeadings);
        foreach (var resource in table.Resources)
        {
            var cells = CreateSummaryRow(resource, FormatIntent(resource));
            rows.AddRow(resource.Address.Length > 0 ? [.. cells, new(resource.Address)] : cells);
        }

        rows.WriteTo(screen);
    }

    /// <summary>Draws the full resource table for <c>mbr resource list</c>.</summary>
    public Screen Draw(Terminal terminal)
    {
        var rows = new Table([.. SummaryHeadings, "OPERATOR", "FAILURES"]);
        foreach (var resource in table.Resources)
            rows.AddRow(
            [
                .. CreateSummaryRow(resource, intent: ""),   // The next column shows the intent.
                new StyledSpan(GetOperatorOverrides(resource) is [_, ..] overrides ? string.Join(", ", overrides) : "-"),
                FormatFailures(resource),
            ]);
        var screen = rows.ToScreen(terminal);
        if (table.Resources.Count == 0)
            screen.AddLine(new StyledSpan(
                $" {TerminalSymbols.ForTerminal(terminal).Bar} " + (table.Quorate
                    ? "no resources: the active configuration has no `resources:` section"
                    : "no resources are known: a `resources:` section becomes active only with quorum, which this partition lacks")));
        else if (!table.Quorate)
            screen.AddLine(new StyledSpan(
                $" {TerminalSymbols.ForTerminal(terminal).Bar} this partition has no quorum; showing the last known state.",
                TextStyle.Warning));
        AddNodeFindings(screen);
        AddNotes(screen);
        return screen;
    }

    /// <summary>Draws all details of one resource, or of each copy of a clone, for <c>mbr resource show</c>.</summary>
    public Screen Draw(IEnumerable<ResourceStatus> resources, GetResourceDetailsResponse details, Terminal terminal)
    {
        var (screen, settings) = (new Screen(terminal), details.Settings);
        foreach (var resource in resources) AddDetails(screen, resource);
        if (settings.Count > 0) screen.AddLine();
        var width = settings.Select(static setting => setting.Key.Length).DefaultIfEmpty().Max();
        foreach (var setting in settings)   // Not a Table: a narrow terminal would drop the values.
            screen.AddLine(new StyledSpan($" {setting.Key.PadRight(width)}  ", TextStyle.Dim), new StyledSpan(setting.Value));
        if (details.RecentOutput is { } output) AddOutput(screen, output);
        return screen;
    }

    /// <summary>Each line has a prefix that no message of <c>mbr</c> has, and is not wrapped, so that it cannot pass for one.</summary>
    private static void AddOutput(Screen screen, RecentOutput output)
    {
        screen.AddLine();
        screen.AddLine(new StyledSpan(
            output.Lines.Count == 0 ? $" {output.Unavailable}"
            : output.Failed ? $" output of the run that failed last, on {output.NodeName}:"
            : $" recent output on {output.NodeName}:"));
        foreach (var line in output.Lines) screen.AddLine(new StyledSpan($" > {line}", noWrap: true));
    }

    private void AddDetails(Screen screen, ResourceStatus resource)
    {
        var bar = TerminalSymbols.ForTerminal(screen.Terminal).Bar;
        AddHeadline(screen, resource);
        if (resource.Reason.Length > 0)
            screen.AddLine(new StyledSpan($" {bar} {resource.Reason.TrimEnd('.')}."));
        foreach (var fact in new[] { resource.Copy?.Position, resource.Copy?.Detail }.Where(static text => text is { Length: > 0 }))
            screen.AddLine(new StyledSpan($" {bar} {fact?.TrimEnd('.')}."));
        if (resource.Wanted != resource.Owner)
            screen.AddLine(new StyledSpan($" {bar} it should run on {GetNodeName(resource.Wanted) ?? "no node"}."));
        foreach (var overrides in GetOperatorOverrides(resource))
            screen.AddLine(new StyledSpan($" {bar} {overrides} by an operator."));
        AddLastStop(screen, resource);
        if (resource.UnmanagedOn.Count > 0)
            screen.AddLine(new StyledSpan(
                $" {bar} running on {FormatNodes(resource.UnmanagedOn)}, where the cluster did not start it.", TextStyle.Warning));
        if (resource.ProtectedByDefault)
            screen.AddLine(new StyledSpan(resource.Exclusive
                ? $" {bar} exclusive, because each of its nodes can be fenced."
                : $" {bar} it becomes exclusive once each of its nodes is running, and has been found to have no second copy."));
        if (resource.AwaitedProbes.Count > 0)
            screen.AddLine(new StyledSpan($" {bar} not yet probed on {FormatNodes(resource.AwaitedProbes)}."));
        foreach (var finding in DescribeNotReady(resource.NotReady))
            screen.AddLine(new StyledSpan($" {bar} {finding}.", TextStyle.Warning));
        foreach (var failure in resource.Failures)
            screen.AddLine(new StyledSpan(
                $" {bar} {FormatFailureCount(failure)} on {GetNodeName(failure.Node)}, last error: {failure.Reason.TrimEnd('.')}.",
                TextStyle.Warning));
        screen.AddLine(new StyledSpan($" {bar} hold {FormatNumber(resource.Hold)} (fencing token)", TextStyle.Dim));
        if (resource.Outlook is { Kind: not OutlookKind.Idle } outlook) OutlookFormatter.AddTo(screen, outlook, " ");
    }

    /// <summary>Draws the explanation of a resource's placement for <c>mbr why</c>.</summary>
    public Screen Draw(ExplainResourceResponse explanation, Terminal terminal)
    {
        var symbols = TerminalSymbols.ForTerminal(terminal);
        var screen = new Screen(terminal);
        AddHeadline(screen, explanation.Resource);
        screen.AddLine(new StyledSpan($" {symbols.Bar} {explanation.Decision.TrimEnd('.')}."));
        if (explanation.Resource.Outlook is { Text: { Length: > 0 } step }) screen.AddLine(new StyledSpan($" {symbols.Bar} {step}."));
        AddLastStop(screen, explanation.Resource);

        // The list below has one reason for each node, and another obstacle, such as standby, may come first.
        var unmentioned = explanation.Resource.NotReady.Where(notReady => !explanation.Nodes.Any(node =>
            node.Node == notReady.Node && node.Code == "not-ready"));
        foreach (var finding in DescribeNotReady(unmentioned))
            screen.AddLine(new StyledSpan($" {symbols.Bar} {finding}.", TextStyle.Warning));
        screen.AddLine();
        var nameWidth = explanation.Nodes.Select(static node => new StyledSpan(node.Name).Width).DefaultIfEmpty().Max();
        foreach (var node in explanation.Nodes) // Not a Table: a narrow terminal would drop the last column, which holds the reason.
        {
            var (word, tone) = node.Chosen ? ("chosen", TextStyle.Good)
                : node.Possible ? ("possible", TextStyle.Normal)
                : ("not possible", TextStyle.Warning);
            var name = new StyledSpan(node.Name);
            screen.AddLine(
                new StyledSpan(" "), name, new StyledSpan(new string(' ', nameWidth - name.Width + 2)),
                new StyledSpan(word.PadRight(14), tone), new StyledSpan(node.Reason));
        }
        if (explanation.Changes.Count == 0)
            return screen;
        screen.AddLine();
        screen.AddLine(new StyledSpan(" what would change this placement:"));
        foreach (var change in explanation.Changes)
            screen.AddLine(new StyledSpan($" {symbols.Bar} {change}"));
        return screen;
    }

    /// <summary>Returns whether a resource is a copy that is not expected to run, because its node is absent or in standby.</summary>
    public static bool IsOnUnavailableNode(ResourceStatus resource) => resource is { Code: "node-unavailable", NeedsOperator: false };

    /// <summary>
    /// Returns whether a resource should be running but is not, and will not recover soon by itself. This includes a resource whose keeper
    /// disappeared during a stop.
    /// </summary>
    public static bool IsDown(ResourceStatus resource) =>
        resource.State is ResourceState.Failed or ResourceState.Blocked
            || resource is { NeedsOperator: true, State: not ResourceState.Running };

    /// <summary>Returns a reason code for JSON output, where it is never empty.</summary>
    public static string FormatCode(string code) => code.Length > 0 ? code : "unspecified";

    // An operator's stop is left out where the state already says it.
    private static string FormatIntent(ResourceStatus resource) => resource switch
    {
        { Stopped: true, Held: true } => " (stopped, held)",
        { Held: true } => " (held)",
        { Stopped: true, State: not (ResourceState.Stopped or ResourceState.Stopping) } => " (stopped)",
        _ => "",
    };

    private string FormatNodes(IEnumerable<uint> nodes) => NameList.Format([.. nodes.Select(GetNodeName).OfType<string>()]);

    private static string FormatNumber(ulong value) => value.ToString(CultureInfo.InvariantCulture);

    private static string FormatFailureCount(ResourceFailures failure) =>
        failure.Count == 1 ? "failed once" : $"failed {FormatNumber(failure.Count)} times";

    private static TextStyle GetTextStyle(ResourceStatus resource) => resource.State switch
    {
        ResourceState.Running => TextStyle.Good,
        ResourceState.Starting or ResourceState.Stopping or ResourceState.Unknown => TextStyle.Warning,
        ResourceState.Failed or ResourceState.Blocked => TextStyle.Bad,
        _ => TextStyle.Normal,
    };

    private void AddLastStop(Screen screen, ResourceStatus resource)
    {
        if (resource.LastStop is not { } stop) return;
        var bar = TerminalSymbols.ForTerminal(screen.Terminal).Bar;
        screen.AddLine(new StyledSpan($" {bar} last stopped on {GetNodeName(stop.Node)} [{stop.Code}]: {stop.Reason}."));
    }

    private void AddHeadline(Screen screen, ResourceStatus resource)
    {
        var symbols = TerminalSymbols.ForTerminal(screen.Terminal);
        var symbol = IsDown(resource) ? symbols.Cross
            : resource.State is ResourceState.Starting or ResourceState.Stopping or ResourceState.Unknown ? symbols.Triangle
            : symbols.Dot;
        screen.AddLine(
            new StyledSpan($" {resource.Name} ({resource.Type})  "),
            new StyledSpan($"{symbol} {FormatState(resource)}", GetTextStyle(resource)));
    }

    private StyledSpan[] CreateSummaryRow(ResourceStatus resource, string intent) =>
        [
            new(resource.Name), new(resource.Type), new(KebabCaseEnumNames.Format(resource.State) + intent, GetTextStyle(resource)),
            new(GetNodeName(resource.Owner) ?? "-"), .. HasRoles ? [FormatCopy(resource.Copy)] : Array.Empty<StyledSpan>(),
        ];

    private static StyledSpan FormatCopy(CopyStatus? copy) =>
        copy is not null && CopyFormatter.FormatSummary(copy) is { Length: > 0 } summary
            ? new(summary, CopyFormatter.GetTextStyle(copy))
            : new("-");

    private List<string> GetOperatorOverrides(ResourceStatus resource)
    {
        var overrides = new List<string>();
        if (resource.Stopped)
            overrides.Add("stopped");
        if (resource.Held)
            overrides.Add("held");
        if (GetNodeName(resource.MovedTo) is { } node)
            overrides.Add($"moved to {node}");
        return overrides;
    }

    private StyledSpan FormatFailures(ResourceStatus resource) => resource.Failures.Count == 0
        ? new StyledSpan("-")
        : new StyledSpan(
            string.Join(", ", resource.Failures.Select(failure => $"{GetNodeName(failure.Node)}: {FormatNumber(failure.Count)}")),
            TextStyle.Warning);

    // Nodes that lack the same thing share a line.
    private IEnumerable<string> DescribeNotReady(IEnumerable<NotReadyNode> nodes) =>
        nodes.GroupBy(static notReady => notReady.Reason, static notReady => notReady.Node)
            .Select(same => $"not ready on {FormatNodes(same)}: {same.Key}");

    // Describes what the nodes report about each resource: unmanaged copies, and what they lack to start it.
    private void AddNodeFindings(Screen screen)
    {
        var bar = TerminalSymbols.ForTerminal(screen.Terminal).Bar;
        foreach (var resource in table.Resources.Where(static resource => resource.UnmanagedOn.Count > 0))
            screen.AddLine(new StyledSpan(
                $" {bar} {resource.Name} is running on {FormatNodes(resource.UnmanagedOn)}, where the cluster did not start it.",
                TextStyle.Warning));
        var affected = table.Resources.Where(static resource => resource.NotReady.Count > 0).ToList();
        foreach (var resource in affected.Take(DescribedResourcesMax))
            foreach (var finding in DescribeNotReady(resource.NotReady))
                screen.AddLine(new StyledSpan($" {bar} {resource.Name} is {finding}.", TextStyle.Warning));
        if (affected.Count > DescribedResourcesMax)
            screen.AddLine(new StyledSpan(
                $" {bar} {affected.Count - DescribedResourcesMax} more are not ready on some nodes; --json lists all.", TextStyle.Warning));
    }

    // Describes resources that are down, nodes in standby, and nodes with a different resources section or no keeper.
    private void AddNotes(Screen screen)
    {
        var symbols = TerminalSymbols.ForTerminal(screen.Terminal);
        var down = table.Resources.Where(IsDown).ToList();
        var standby = table.Nodes.Where(static node => node.Standby).ToList();
        foreach (var resource in down.Take(DescribedResourcesMax))
            screen.AddLine(new StyledSpan($" {symbols.Bar} {Describe(resource)}."));
        if (down.Count > DescribedResourcesMax)
            screen.AddLine(new StyledSpan($" {symbols.Bar} {down.Count - DescribedResourcesMax} more are not running."));
        foreach (var node in standby)
        {
            var effect = table.Resources.Any(each => each.Held && each.Owner == node.Node) ? "only what a hold keeps" : "no resources";
            screen.AddLine(new StyledSpan($" {symbols.Bar} {node.Name} is in standby: it runs {effect}."));
        }
        var noMemberHasActiveSection = table.Nodes.Count(static node => node.SectionDiffers) > 1
            && table.Nodes.All(static node => node.SectionDiffers || !node.Present);
        AddNodeWarning(screen, static node => node.SectionDiffers, (names, has, _) =>
            $"{names} {has} "
            + (noMemberHasActiveSection ? "different `resources:` sections" : "a `resources:` section that differs from the active one")
            + ". A section takes effect when all members have it. Run mbr config apply on the node with the correct file. "
            + "In a manual setup, copy that file to each node, then run once: mbr config reload");
        // A node without the section may not need a keeper yet.
        AddNodeWarning(screen, static node => node.KeeperMissing && !node.SectionDiffers, static (names, has, location) =>
            $"{names} {has} no responding keeper and cannot start resources. On {location}: systemctl start membership-keeper");
        var next = down.Take(1)
            .Select(static resource => $"mbr why {resource.Name}")
            .Concat(standby.Take(1).Select(static node => $"mbr node online {node.Name}"))
            .ToList();
        if (next.Count > 0)
            screen.AddLine(new StyledSpan($" {symbols.Corner} next: {string.Join($" {symbols.Separator} ", next)}"));
    }

    private void AddNodeWarning(Screen screen, Func<ResourceNode, bool> isAffected, Func<string, string, string, string> formatWarning)
    {
        List<string> names = [.. table.Nodes.Where(isAffected).Select(static node => node.Name)];
        if (names.Count == 0)
            return;
        var text = names.Count == 1
            ? formatWarning(names[0], "has", "that node")
            : formatWarning(NameList.Format(names), "have", "those nodes");
        screen.AddLine(new StyledSpan($" {TerminalSymbols.ForTerminal(screen.Terminal).Bar} {text}", TextStyle.Warning));
    }
}
