using Membership.Settings;

namespace Membership.Import.Routers;

/// <summary>Determines the account under which keepalived ran a command, and applies <c>enable_script_security</c>.</summary>
/// <param name="lines">The top-level statements, which contain the default account.</param>
internal sealed class KeepalivedAccountReader(IReadOnlyList<KeepalivedLine> lines, ImportOptions options, List<ImportNote> notes)
{
    private const string DefaultUser = "keepalived_script";

    private readonly KeepalivedLine? _scriptUser = KeepalivedGlobals.Find(lines, "script_user") is { Words.Count: > 1 } line ? line : null;
    private readonly KeepalivedLine? _security = KeepalivedGlobals.Find(lines, "enable_script_security");
    private readonly HashSet<ImportNote> _reported = [];

    private bool IsHostANode => options.Nodes.Any(node =>
        node.Name.Split('.')[0].Equals(options.Machine.HostName.Split('.')[0], StringComparison.OrdinalIgnoreCase)
        || node.Links.Any(link => options.Machine.Addresses.Any(own => own.Address.Equals(LinkAddress.Parse(link).Address))));

    /// <summary>Returns the account, or null after reporting that keepalived did not run the command.</summary>
    /// <param name="own">The user and the group that are given for this command, if any.</param>
    public ImportedAccount? Read(KeepalivedLine command, string program, IReadOnlyList<string> own)
    {
        var names = own.Count > 0 ? own : _scriptUser?.MarkUsed(3).Words.Skip(1).ToList() ?? [FindDefaultUser(command)];

        // A colon before the group asks for the supplementary groups.
        var account = new ImportedAccount(names[0], names.ElementAtOrDefault(1)?.TrimStart(':') is { Length: > 0 } group ? group : null);
        if (account is { User: "root", Group: null or "root" }) account = ImportedAccount.Root;
        if (!HostAccounts.IsValidName(account.User) || !HostAccounts.IsValidName(account.Group ?? account.User))
            return Skip(command, "its user or group is not a valid name. keepalived takes the words after the quoted command for those");
        if (account.User == "root") return CheckRootProgram(command, program) ? account : null;
        Report(options.Machine.HasUser(account.User)
            ? command.CreateNote(ImportNoteSeverity.Difference, $"runs as {account.User}, now with that user's supplementary groups")
            : command.CreateNote(
                ImportNoteSeverity.Decision,
                $"runs as {account.User}, but this host has no such user. Without the user, keepalived ignored the command, and now it "
                + "fails. Create the user on every node, or correct or delete the command"));
        return account;
    }

    // With enable_script_security, keepalived does not fall back to root.
    private string FindDefaultUser(KeepalivedLine command)
    {
        if (_security is not null || options.Machine.HasUser(DefaultUser)) return DefaultUser;
        if (!IsHostANode)
            Report(command.CreateNote(
                ImportNoteSeverity.Decision,
                $"runs as root. If the nodes have the user {DefaultUser}, keepalived ran it as that user, so import on a node instead"));
        return "root";
    }

    private bool CheckRootProgram(KeepalivedLine command, string program)
    {
        if (_security is null) return true;
        if (options.Machine.FindPartOpenToOthers(program) is { } part)
        {
            Skip(command, $"enable_script_security disables it: a user other than root can change {part}. Correct that, and import again");
            return false;
        }

        Report(_security.MarkUsed(1).CreateNote(
            ImportNoteSeverity.Decision,
            "the cluster does not repeat this check. Make sure on every node that only root can change the scripts that run as root, "
            + "and the directories above them"));
        return true;
    }

    private ImportedAccount? Skip(KeepalivedLine command, string reason)
    {
        Report(command.CreateNote(ImportNoteSeverity.Decision, $"not imported, because {reason}"));
        return null;
    }

    // Several instances may track one script.
    private void Report(ImportNote note)
    {
        if (_reported.Add(note)) notes.Add(note);
    }
}
