using static Membership.Configuration.YamlLookup;

namespace Membership.Configuration;

/// <summary>Warns of a receiver of alerts whose program or CA file this host lacks. The host may not be a node.</summary>
internal static class AlertProgramReview
{
    private const UnixFileMode AnyExecute = UnixFileMode.UserExecute | UnixFileMode.GroupExecute | UnixFileMode.OtherExecute;

    /// <summary>Returns the result with the warnings added.</summary>
    public static ConfigurationResult Review(ConfigurationResult result, string file)
    {
        if (result.Configuration is not { Alerts.Count: > 0 } configuration) return result;
        var errors = new ConfigurationErrorList(file);
        var items = (Find(YamlReader.Read(configuration.FileContent, errors), "alerts") as YamlList)?.Items ?? [];
        foreach (var (index, item) in items.Index())
        {
            if (Find(item, "command") is YamlList { Items: [YamlScalar program, ..] } && IsMissing(program.Text))
                errors.AddWarning(
                    WarningKind.AlertFailing, program, $"alerts[{index}].command[0]",
                    $"is {Printable.Quote(program.Text)}, which is missing or not executable on this host, so this alert fails. "
                    + "Correct the path, or install the program on each node.");
            if (Find(item, "mail") is { } mail && IsMissing(AlertTarget.Mail.SendmailPath))
                errors.AddWarning(
                    WarningKind.AlertFailing, mail, $"alerts[{index}].mail",
                    $"needs {AlertTarget.Mail.SendmailPath}, which is missing on this host, so this alert fails. "
                    + "Install a mail agent, such as dma, on each node.");
        }

        foreach (var (index, (item, receiver)) in items.Zip(configuration.Alerts).Index())
        {
            if (receiver.Target is AlertTarget.Webhook { CaFile: { } path } && !File.Exists(path) && Find(item, "ca_file") is { } value)
                errors.AddWarning(
                    WarningKind.AlertFailing, value, $"alerts[{index}].ca_file",
                    $"names {Printable.Quote(path)}, which is missing on this host, so this alert fails. Copy the file to each node.");
        }

        return result with { Warnings = [.. result.Warnings, .. errors.Warnings] };
    }

    private static bool IsMissing(string path)
    {
        try
        {
            return (File.GetUnixFileMode(path) & AnyExecute) == 0 || Directory.Exists(path);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return error is FileNotFoundException or DirectoryNotFoundException;   // otherwise unknown
        }
    }
}
