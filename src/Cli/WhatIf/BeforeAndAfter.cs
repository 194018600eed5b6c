using System.Globalization;
using System.Security;
using System.Text;
using Membership.V1;

namespace Membership.Cli.WhatIf;

/// <summary>Draws an SVG diagram of the cluster before and after a simulated scenario, side by side. Nodes have the same position in both halves, and states differ in shape as well as colour.</summary>
/// <param name="now">The current resource table.</param>
/// <param name="then">The result of the simulation.</param>
/// <param name="title">The description of the scenario.</param>
internal sealed class BeforeAndAfter(ResourceTable now, SimulateResponse then, string title)
{
    private const int Wide = 150;
    private const int Gap = 16;
    private const int Line = 24;
    private const int Top = 64;

    private readonly StringBuilder _svg = new();

    /// <summary>Returns the SVG document.</summary>
    public string Draw()
    {
        var after = then.Resources ?? new ResourceTable { Nodes = { now.Nodes } };
        var lines = Math.Max(1, now.Resources.Concat(after.Resources).GroupBy(static resource => resource.Owner).Select(static each => each.Count()).DefaultIfEmpty(1).Max());
        var (width, height) = (Gap + (now.Nodes.Count * (Wide + Gap)), Top + 44 + (lines * Line) + 40);
        _svg.Append(CultureInfo.InvariantCulture, $"""
            <svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {2 * width} {height}" font-family="system-ui, sans-serif" font-size="14" fill="#18202a">
            <rect width="100%" height="100%" fill="#f3f5f7"/>

            """);
        Picture(0, "Now", now, static node => node.Present, height);
        Picture(width, $"If {title}", after, node => then.Members.Contains(node.Node), height);
        return _svg.Append("</svg>\n").ToString();
    }

    private void Picture(int left, string heading, ResourceTable table, Func<ResourceNode, bool> isHere, int height)
    {
        Text(left + Gap, 28, heading, "font-weight=\"600\" font-size=\"17\"");
        for (var at = 0; at < table.Nodes.Count; at++)
        {
            var (node, x) = (table.Nodes[at], left + Gap + (at * (Wide + Gap)));
            var (stroke, dash) = isHere(node) ? ("#7e8b99", "") : ("#e08a00", " stroke-dasharray=\"6 4\"");
            _svg.Append(CultureInfo.InvariantCulture, $"""<rect x="{x}" y="{Top}" width="{Wide}" height="{height - Top - 40}" rx="8" fill="#fff" stroke="{stroke}" stroke-width="2"{dash}/>""").Append('\n');
            Text(x + 10, Top + 24, isHere(node) ? node.Standby ? $"{node.Name} (standby)" : node.Name : $"{node.Name} (missing)", "font-weight=\"600\"");
            var y = Top + 48;
            foreach (var resource in table.Resources.Where(resource => resource.Owner == node.Node))
            {
                Text(x + 10, y, resource.Name, IsNew(resource) ? "font-weight=\"700\" text-decoration=\"underline\"" : "");
                y += Line;
            }
        }

        var nowhere = table.Resources.Where(static resource => resource.Owner == 0).Select(static resource => resource.Name).ToList();
        if (nowhere.Count > 0) Text(left + Gap, height - 14, $"Not running: {string.Join(", ", nowhere)}", "fill=\"#a81c12\"");
    }

    private bool IsNew(ResourceStatus resource) => now.Resources.FirstOrDefault(each => each.Name == resource.Name)?.Owner != resource.Owner;

    private void Text(int x, int y, string text, string more) => _svg.Append(CultureInfo.InvariantCulture, $"""<text x="{x}" y="{y}" {more}>{SecurityElement.Escape(text)}</text>""").Append('\n');
}
