using System.Globalization;
using System.Security;
using System.Text;
using Membership.V1;

namespace Membership.Cli.WhatIf;

/// <summary>
/// Draws an SVG diagram of the cluster before and after a simulated scenario, side by side. Nodes have the same position in both halves,
/// and states differ in shape as well as colour.
/// </summary>
/// <param name="current">The current resource table.</param>
/// <param name="simulation">The result of the simulation.</param>
/// <param name="title">The description of the scenario.</param>
internal sealed class BeforeAfterDiagram(ResourceTable current, SimulateResponse simulation, string title)
{
    private const int NodeWidth = 150;
    private const int Gap = 16;
    private const int LineHeight = 24;
    private const int NodeTop = 64;

    private readonly StringBuilder _svg = new();

    /// <summary>Returns the SVG document.</summary>
    public string Draw()
    {
        var after = simulation.Resources ?? new ResourceTable { Nodes = { current.Nodes } };
        var lines = Math.Max(
            1,
            current.Resources.Concat(after.Resources)
                .GroupBy(static resource => resource.Owner)
                .Select(static each => each.Count())
                .DefaultIfEmpty(1)
                .Max());
        var (width, height) = (Gap + (current.Nodes.Count * (NodeWidth + Gap)), NodeTop + 44 + (lines * LineHeight) + 40);
        _svg.Append(CultureInfo.InvariantCulture, $"""
            <svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {2 * width} {height}" font-family="system-ui, sans-serif" font-size="14" fill="#18202a">
            <rect width="100%" height="100%" fill="#f3f5f7"/>

            """);
        DrawCluster(0, "Now", current, static node => node.Present, height);
        DrawCluster(width, $"If {title}", after, node => simulation.Members.Contains(node.Node), height);
        return _svg.Append("</svg>\n").ToString();
    }

    private void DrawCluster(int left, string heading, ResourceTable table, Func<ResourceNode, bool> isMember, int height)
    {
        DrawText(left + Gap, 28, heading, "font-weight=\"600\" font-size=\"17\"");
        for (var index = 0; index < table.Nodes.Count; index++)
        {
            var (node, x) = (table.Nodes[index], left + Gap + (index * (NodeWidth + Gap)));
            var (stroke, dash) = isMember(node) ? ("#7e8b99", "") : ("#e08a00", " stroke-dasharray=\"6 4\"");
            _svg
                .Append(
                    CultureInfo.InvariantCulture,
                    $"""<rect x="{x}" y="{NodeTop}" width="{NodeWidth}" height="{height - NodeTop - 40}" rx="8" fill="#fff" stroke="{stroke}" stroke-width="2"{dash}/>""")
                .Append('\n');
            DrawText(
                x + 10, NodeTop + 24, isMember(node) ? node.Standby ? $"{node.Name} (standby)" : node.Name : $"{node.Name} (missing)",
                "font-weight=\"600\"");
            var y = NodeTop + 48;
            foreach (var resource in table.Resources.Where(resource => resource.Owner == node.Node))
            {
                DrawText(x + 10, y, resource.Name, HasMoved(resource) ? "font-weight=\"700\" text-decoration=\"underline\"" : "");
                y += LineHeight;
            }
        }

        var notRunning = table.Resources.Where(static resource => resource.Owner == 0).Select(static resource => resource.Name).ToList();
        if (notRunning.Count > 0) DrawText(left + Gap, height - 14, $"Not running: {string.Join(", ", notRunning)}", "fill=\"#a81c12\"");
    }

    private bool HasMoved(ResourceStatus resource) =>
        current.Resources.FirstOrDefault(each => each.Name == resource.Name)?.Owner != resource.Owner;

    private void DrawText(int x, int y, string text, string attributes) =>
        _svg.Append(CultureInfo.InvariantCulture, $"""<text x="{x}" y="{y}" {attributes}>{SecurityElement.Escape(text)}</text>""")
            .Append('\n');
}
