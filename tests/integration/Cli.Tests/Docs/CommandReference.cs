using Membership.Cli.Help;
using Membership.Manual;

namespace Membership.Cli.Tests.Docs;

/// <summary>Renders the command tree as Markdown, in the order of <c>mbr --help</c>.</summary>
internal static class CommandReference
{
    public static string RenderCommands(CommandDescriptor root) => string.Join(
        '\n',
        CommandList.Sections.SelectMany(section => section.Commands
            .SelectMany(listed => root.Subcommands.Single(command => command.Name == listed.Name).SelfAndDescendants())
            .SelectMany(RenderParagraphs)
            .Prepend($"## {section.Title}\n")));

    public static string RenderConnectionOptions(CommandDescriptor root) => FormatTable(root.Options.Where(IsConnectionOption));

    private static IEnumerable<string> RenderParagraphs(CommandDescriptor command)
    {
        yield return $"{(command.Name == command.Path ? "###" : "####")} `mbr {command.Path}`\n";
        var aliases = command.AllPaths.Skip(1).Select(static path => $" Alias: `mbr {path}`.");
        yield return $"{GeneratedRegion.Escape(command.Description)}{string.Concat(aliases)}\n";
        if (command.Arguments.Count > 0) yield return $"Usage: `mbr {command.Path} {ManPages.FormatArguments(command)}`\n";

        var contactsDaemon = command.Options.Count(IsConnectionOption) == ManPages.ConnectionOptions.Length;
        var options = command.Arguments.Select(static argument => argument with { ValueName = null, IsRequired = false })
            .Concat(command.Options.Where(option => !(contactsDaemon && IsConnectionOption(option))))
            .ToList();
        if (options.Count > 0) yield return FormatTable(options);
        foreach (var note in CommandNotes.For(command.Path)) yield return $"{note}\n";
    }

    private static bool IsConnectionOption(OptionDescriptor option) => ManPages.ConnectionOptions.Contains(option.Name);

    private static string FormatTable(IEnumerable<OptionDescriptor> options) => GeneratedRegion.FormatTable(
        ["argument", "meaning"],
        from option in options
        let usage = $"{string.Join(", ", option.Aliases.Prepend(option.Name))} {option.ValueName}".TrimEnd()
        let meaning = GeneratedRegion.Escape(ManPages.DescribeWithChoices(option))
        select new[] { $"`{usage}`", option.IsRequired ? $"{meaning} Required." : meaning });
}
