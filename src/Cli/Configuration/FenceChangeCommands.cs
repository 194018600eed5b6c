using System.CommandLine;
using Membership.Configuration;

namespace Membership.Cli.Configuration;

/// <summary>Implements <c>mbr fence add</c>, <c>fence remove</c> and <c>witness remove</c>, which edit the managed configuration.</summary>
internal static class FenceChangeCommands
{
    private const string Watchdog = "watchdog";

    /// <summary>Builds <c>fence add</c>.</summary>
    public static Command CreateAddCommand(CliHost host)
    {
        var node = new Argument<string>("NODE") { Description = "The node that the device powers off." };
        var agent = new Argument<string>("AGENT") { Description = "The fence agent, such as fence_ipmilan, or the word watchdog." };
        var settings = new Argument<string[]>("SETTING")
        {
            Description = "KEY=VALUE, such as ip=10.0.9.1, secret_file=ipmi.secret or, for a watchdog, device=/dev/watchdog.",
            Arity = ArgumentArity.ZeroOrMore,
        };
        var sameLevel = new Option<bool>("--same-level")
        {
            Description = "Use the device together with the node's last one, as for a second power supply. By default it is a fallback.",
        };
        var command =
            new Command("add", "Add a fence device or a watchdog to a node of a managed cluster.") { node, agent, settings, sameLevel };
        return WithEdit(command, host, (editor, parse) =>
        {
            var (name, program) = (RequireNode(editor, parse.GetRequiredValue(node)), parse.GetRequiredValue(agent));
            var device = ResourceDefinition.ParseMap(program == Watchdog ? null : "agent", program, parse.GetValue(settings) ?? []);
            if (program == Watchdog) return editor.With(["nodes", name, Watchdog], device);
            var levels = ReadLevels(editor, name);
            if (levels.Exists(level => level.Exists(each => each.CanonicalForm == device.CanonicalForm))) return editor;
            if (!parse.GetValue(sameLevel) || levels.Count == 0) levels.Add([]);
            levels[^1].Add(device);
            return WithLevels(editor, name, levels);
        }, parse => [$"test the device: mbr fence test {parse.GetRequiredValue(node)}"]);
    }

    /// <summary>Builds <c>fence remove</c>.</summary>
    public static Command CreateRemoveCommand(CliHost host)
    {
        var node = new Argument<string>("NODE") { Description = "The node whose devices are removed." };
        var agent = new Argument<string?>("AGENT")
        {
            Description = "Remove only the devices of this agent, or the watchdog (default: all fence devices).",
            Arity = ArgumentArity.ZeroOrOne,
        };
        var command = new Command("remove", "Remove fence devices or the watchdog from a node of a managed cluster.") { node, agent };
        return WithEdit(command, host, (editor, parse) =>
        {
            var (name, program) = (RequireNode(editor, parse.GetRequiredValue(node)), parse.GetValue(agent));
            if (program == Watchdog) return Remove(editor, ["nodes", name, Watchdog], $"{name} has no watchdog");
            var levels = ReadLevels(editor, name);
            bool IsMeant(YamlSpan device) => program is null || (device as MappingSpan)?.GetScalarText("agent") == program;
            return levels.Sum(level => level.RemoveAll(IsMeant)) > 0
                ? WithLevels(editor, name, levels.FindAll(static level => level.Count > 0))
                : throw CreateError($"{name} has no {program ?? "fence"} device");
        }, static _ => []);
    }

    /// <summary>Builds <c>witness remove</c>.</summary>
    public static Command CreateRemoveWitnessCommand(CliHost host) => WithEdit(
        new Command("remove", "Remove the witness from a managed cluster."), host,
        static (editor, _) => Remove(editor, ["quorum", "witness"], "the cluster has no witness"),
        static _ => ["on the witness, run: mbr cluster leave --force"]);

    private static Command WithEdit(
        Command command, CliHost host, Func<SettingEditor, ParseResult, SettingEditor> edit, Func<ParseResult, string[]> listNextSteps) =>
        ApplyOptions.AddTo(command, host, async (context, options, parse, cancellationToken) =>
        {
            await using var client = await ManagedConfigurationClient.ConnectAsync(context, cancellationToken);
            var start = await client.ReadBaseAsync(cancellationToken);
            var text = edit(new SettingEditor(start.File, start.Text), parse).Text;
            var change = new ConfigurationChange(text, start) { NextSteps = listNextSteps(parse) };
            await new ApplyWorkflow(client, options, change).RunAsync(cancellationToken);
        });

    private static SettingEditor Remove(SettingEditor editor, string[] path, string ifMissing) =>
        editor.Find(path) is null ? throw CreateError(ifMissing) : editor.With(path, null);

    private static string RequireNode(SettingEditor editor, string name)
    {
        var names = ListItems(editor.Find(["nodes"])).Select(static item => (item as MappingSpan)?.GetScalarText("name")).ToList();
        return names.Contains(name)
            ? name
            : throw new CliException(ErrorCatalogue.NoSuchNode, ("node", name), ("names", string.Join(", ", names)));
    }

    private static List<List<YamlSpan>> ReadLevels(SettingEditor editor, string node) =>
        ListItems(editor.Find(["nodes", node, "fence"])).ConvertAll(ListItems);

    private static SettingEditor WithLevels(SettingEditor editor, string node, List<List<YamlSpan>> levels) => editor.With(
        ["nodes", node, "fence"],
        levels switch
        {
            [] => null,
            [[var only]] => only,
            _ => CreateList(levels.ConvertAll(static level => level is [var device] ? device : CreateList(level))),
        });

    private static List<YamlSpan> ListItems(YamlSpan? value) => value is SequenceSpan list ? [.. list.Items] : value is null ? [] : [value];

    private static SequenceSpan CreateList(List<YamlSpan> items) => new(items, IsFlow: true, 0, 0);

    private static CliException CreateError(string problem) =>
        new(ErrorCatalogue.InvalidCommandLine, ("problem", problem), ("help", "mbr config show"));
}
