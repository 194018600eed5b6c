using System.CommandLine;
using Membership.Client;
using Membership.Text;

namespace Membership.Cli.Locks;

/// <summary>The options <c>--lease</c> and <c>--label</c> of the commands that hold a lock.</summary>
internal sealed class ClientOptions
{
    private readonly Option<string> _lease = new("--lease")
    {
        Description = "How long to stay the holder without contact to the cluster, up to api.lock_lease_max (default: about a second).",
        HelpName = "DURATION",
    };

    private readonly Option<string> _label = new("--label") { Description = "A text that is shown beside this client.", HelpName = "TEXT" };

    public ClientOptions(Command command)
    {
        _label.Validators.Add(static result =>
        {
            if (result.Tokens is [{ Value: var text }] && !MembershipClientOptions.IsValidLabel(text))
                result.AddError($"--label must have at most {MembershipClientOptions.LabelBytesMax} bytes and no control characters");
        });
        command.Options.Add(_lease);
        command.Options.Add(_label);
    }

    /// <summary>Connects with these options. Warnings of the SDK go to standard error.</summary>
    /// <param name="program">The command that the client runs, which is shown in place of <c>mbr</c>, or null.</param>
    public Task<MembershipClient> ConnectAsync(
        CommandContext context, ParseResult parse, string? program, bool reconnects, CancellationToken cancellationToken)
    {
        TimeSpan? lease = parse.GetValue(_lease) is null
            ? null
            : OptionValues.ParseDuration(parse, _lease, TimeSpan.Zero, CommonOptions.TimeoutMax);
        // Any daemon can serve a lock. Other commands take no list, because many act on the node that they reach.
        var daemons = RemoteDaemonProbe.IsRemote(context.Socket)
            ? context.Socket.Split(',', StringSplitOptions.TrimEntries)
            : [context.Socket];
        return context.ConnectAsync(daemons[0], cancellationToken, options =>
        {
            foreach (var other in daemons[1..]) options.Endpoint += $",{RemoteDaemonProbe.Parse(other).GetLeftPart(UriPartial.Authority)}";
            (options.LockLease, options.Label) = (lease, parse.GetValue(_label) ?? "");
            if (program is not null) options.ProgramName = Shorten($"{options.ProgramName}:{Path.GetFileName(program)}");
            if (reconnects) options.ReconnectFor = Timeout.InfiniteTimeSpan;
            options.Warning = warning => context.Host.Error.WriteLine($"mbr: {Escape.ForTerminal(warning)}");
        });
    }

    private static string Shorten(string name)
    {
        while (System.Text.Encoding.UTF8.GetByteCount(name) > MembershipClientOptions.ProgramNameBytesMax) name = name[..^1];
        return name;
    }
}
