using System.CommandLine;
using System.Globalization;
using System.Text;
using Membership.Cli.Ring;
using Membership.Client;
using Membership.V1;

namespace Membership.Cli.Groups;

/// <summary><c>mbr group</c>: commands that list, watch and send to closed process groups.</summary>
internal static class GroupCommands
{
    /// <summary>The maximum length of a group name, in UTF-8 bytes.</summary>
    public const int NameBytesMax = 255;

    /// <summary>Builds <c>group list</c>.</summary>
    public static Command CreateListCommand(CliHost host)
    {
        var members = new Option<bool>("--members") { Description = "Also list the members of each group." };
        return new Command("list", "List all process groups in the cluster with their member counts.") { members }
            .WithDaemon(host, async (context, parse, cancellationToken) =>
            {
                var withMembers = parse.GetValue(members);
                await using var daemon = await context.ConnectAsync(cancellationToken);
                var groups = await context.WithinTimeoutAsync("reading the groups", daemon.ListGroupsAsync, cancellationToken);
                var names = withMembers && !context.Json ? await ReadNodeNamesAsync(context, daemon, cancellationToken) : [];
                context.WriteResult(() => new GroupListJson(groups.Select(group => GroupJson.From(group, withMembers))), () =>
                {
                    var table = withMembers ? new Table("GROUP", "COUNT", "MEMBERS") : new Table("GROUP", "COUNT");
                    foreach (var group in groups)
                        table.AddRow([new StyledSpan(group.Name), new StyledSpan(group.MemberCount.ToString(CultureInfo.InvariantCulture)),
                            .. withMembers
                                ?
                                [
                                    new StyledSpan(
                                        string.Join(' ', group.Members.Select(member => GroupEventWriter.FormatMember(member, names)))),
                                ]
                                : Array.Empty<StyledSpan>()]);
                    return table.ToScreen(host.Terminal);
                });
                return ExitCode.Ok;
            });
    }

    /// <summary>Builds <c>group members</c>.</summary>
    public static Command CreateMembersCommand(CliHost host)
    {
        var group = CreateNameArgument();
        return new Command("members", "List the members of a group. Exits 4 if the group has no members.") { group }
            .WithDaemon(host, async (context, parse, cancellationToken) =>
            {
                var name = ParseGroupName(parse, group);
                await using var daemon = await context.ConnectAsync(cancellationToken);
                var request = new GetGroupRequest { Group = name, WithClients = true };
                var response = await context.WithinTimeoutAsync("reading the group", token => daemon.CallAsync(
                    "Reading the group", call => daemon.RawGroupService.GetGroupAsync(request, call), token),
                    cancellationToken);
                var members = (response.Group?.Members ?? [])
                    .Select(
                        (member, index) => (Member: member, Process: ClientProcess.FromProto(response.Clients.ElementAtOrDefault(index))))
                    .ToList();
                var names = context.Json ? [] : await ReadNodeNamesAsync(context, daemon, cancellationToken);
                context.WriteResult(
                    () => new GroupMemberListJson(name, response.View?.Number ?? 0, members.Select(static each =>
                        new DescribedMemberJson(
                            each.Member.Node, each.Member.Pid, each.Member.Session, ClientProcessJson.From(each.Process)))),
                    () =>
                    {
                        var table = new Table("NODE", "PID", "SESSION", "PROCESS");
                        foreach (var (member, process) in members)
                            table.AddRow(
                                new StyledSpan(names.GetValueOrDefault(member.Node, $"#{member.Node}")),
                                new StyledSpan(member.Pid > 0 ? member.Pid.ToString(CultureInfo.InvariantCulture) : "remote"),
                                new StyledSpan(member.Session.ToString(CultureInfo.InvariantCulture)),
                                new StyledSpan(process?.ToString() ?? "-"));
                        return table.ToScreen(host.Terminal);
                    });
                return ExitCode.Ok;
            });
    }

    /// <summary>Builds <c>group watch</c>.</summary>
    public static Command CreateWatchCommand(CliHost host)
    {
        var group = CreateNameArgument();
        var count = new Option<long>("--count") { Description = "Exit after this many messages (0: no limit).", HelpName = "N" };
        var after = new Option<ulong>("--after")
        {
            Description = "Resume after this position (the \"resume\" value from an earlier run).",
            HelpName = "POSITION",
        };
        var boot = new Option<string>("--boot")
        {
            Description = "The daemon incarnation that the position belongs to (the \"boot\" value from an earlier run). "
                + "The command fails if the daemon has restarted since then.",
            HelpName = "BOOT",
        };
        var payload = RingCommands.CreatePayloadOption();
        var command = new Command(
            "watch",
            "Print a group's membership changes and messages in order until interrupted, without joining the group.")
            {
                group,
                count,
                after,
                boot,
                payload,
            };
        return command.WithDaemon(host, async (context, parse, cancellationToken) =>
        {
            var name = ParseGroupName(parse, group);
            var limit = OptionValues.RequireInRange(parse, count, 0, long.MaxValue);
            await using var daemon = await context.ConnectAsync(cancellationToken);
            var names = context.Json ? [] : await ReadNodeNamesAsync(context, daemon, cancellationToken);
            var request = new WatchGroupRequest
            {
                Group = name,
                AfterPosition = parse.GetValue(after),
                Boot = parse.GetValue(boot) ?? "",
                Payloads = parse.GetValue(payload),
            };
            return await new GroupEventWatcher(context, daemon, limit).RunAsync(request, names, cancellationToken);
        });
    }

    /// <summary>Builds <c>group send</c>.</summary>
    public static Command CreateSendCommand(CliHost host)
    {
        var group = CreateNameArgument();
        var command = new Command(
            "send",
            "Join a group, send messages to it and wait for a delivery receipt for each. "
            + "The payload is read from standard input or generated.") { group };
        var options = SendOptions.AddTo(command);
        return command.WithDaemon(host, async (context, parse, cancellationToken) =>
        {
            var name = ParseGroupName(parse, group);
            var plan = await options.ReadAsync(host, parse, cancellationToken);
            await using var daemon = await context.ConnectAsync(cancellationToken);
            await using var joined = await JoinAsync(
                context, daemon, name, new GroupOptions { WithoutOwnMessages = true, WithoutUpdates = true }, cancellationToken);
            return await new MessageSender(context, daemon, plan).RunAsync(
                async (payload, token) =>
                {
                    var receipt = await joined.PostAsync(payload, plan.Level, token);
                    return () => ConvertReceiptAsync(receipt);
                }, cancellationToken);
        });
    }

    /// <summary>Joins a group within the command's timeout.</summary>
    public static Task<ProcessGroup> JoinAsync(
        CommandContext context, MembershipClient daemon, string group, GroupOptions options, CancellationToken cancellationToken) =>
        context.WithinTimeoutAsync("joining the group", async token =>
        {
            try
            {
                return await daemon.JoinAsync(group, options, token);
            }
            catch (MembershipException refused) when (refused is { ErrorCode: { } errorCode, InnerException: null })
            {
                var detail = refused.Detail.TrimEnd('.');
                throw new CliException(
                    ErrorCatalogue.GroupJoinRefused, refused, ("group", group),
                    ("detail", errorCode.Length > 0 ? $"{detail} ({errorCode})" : detail));
            }
        }, cancellationToken);

    // Converts a group receipt to a ring receipt. A message that the daemon rejected gets an output line like any other message.
    private static async Task<MulticastReceipt> ConvertReceiptAsync(Task<GroupReceipt> pending)
    {
        try
        {
            var receipt = await pending;
            return new MulticastReceipt(
                0, receipt.Counter, receipt.Position.RingId, receipt.Position.Seq, receipt.Position.Index, receipt.DeliveredAtNs, null);
        }
        catch (GroupSendException failed) when (failed.Receipt is { } receipt)
        {
            return new MulticastReceipt(0, receipt.Counter, receipt.RingId, receipt.Seq, receipt.Index, receipt.TNs, receipt.Failure);
        }
    }

    private static Argument<string> CreateNameArgument() =>
        new("GROUP") { Description = $"The group name: 1 to {NameBytesMax} bytes, without control characters." };

    private static string ParseGroupName(ParseResult parse, Argument<string> argument)
    {
        var name = parse.GetRequiredValue(argument);
        var length = Encoding.UTF8.GetByteCount(name);
        return length is 0 or > NameBytesMax || name.Any(char.IsControl)
            ? throw new CliException(ErrorCatalogue.BadGroupName, ("group", name), ("length", length), ("maximum", NameBytesMax))
            : name;
    }

    internal static async Task<Dictionary<uint, string>> ReadNodeNamesAsync(
        CommandContext context, MembershipClient daemon, CancellationToken cancellationToken) =>
        (await context.ReadStatusAsync(daemon, cancellationToken)).Nodes.ToDictionary(static node => node.Node, static node => node.Name);
}
