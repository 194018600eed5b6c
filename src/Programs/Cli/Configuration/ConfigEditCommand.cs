using System.CommandLine;
using System.Diagnostics;
using System.Security.Cryptography;
using Google.Protobuf;
using Membership.Changes;
using Membership.Text;

namespace Membership.Cli.Configuration;

/// <summary>Implements <c>mbr config edit</c>. The operator edits a draft, which is deleted only when it holds no unapplied work.</summary>
internal sealed class ConfigEditCommand(ManagedConfigurationClient client, ApplyOptions options, EditBase start, string draft)
{
    /// <summary>Unlike /tmp, this directory survives a reboot.</summary>
    private const string DefaultDraftDirectory = "/var/tmp";

    private readonly CliHost _host = client.Context.Host;

    /// <summary>Builds the command.</summary>
    public static Command Create(CliHost host) => ApplyOptions.AddTo(
        new Command(
            "edit",
            "Edit a copy of the configuration with $VISUAL, $EDITOR or vi, then apply it on all nodes of a managed cluster. "
            + "The copy is kept if the change is not applied."),
        host,
        async (context, options, _, cancellationToken) =>
        {
            await using var client = await ManagedConfigurationClient.ConnectAsync(context, cancellationToken);
            var start = await client.ReadBaseAsync(settings: null, cancellationToken);
            var draft = Path.GetFullPath(Path.Combine(
                ReadVariable(host, "TMPDIR") ?? DefaultDraftDirectory,
                $"membership-v{start.Version}-{RandomNumberGenerator.GetHexString(8, lowercase: true)}.yaml"));
            NewFile.Write(draft, start.Text, NewFile.SecretMode);
            await new ConfigEditCommand(client, options, start, draft).RunAsync(cancellationToken);
        });

    private static string? ReadVariable(CliHost host, string name) =>
        host.GetEnvironmentVariable(name) is { Length: > 0 } value ? value : null;

    private async Task RunAsync(CancellationToken cancellationToken)
    {
        var advice = $"your edit is saved: mbr config apply {draft} --base {start.Version}";
        try
        {
            while (!await TryEditAsync(cancellationToken))
            {
                if (!await Prompt.ConfirmAsync(_host, "Edit again?", cancellationToken))
                    throw new CliException(ErrorCatalogue.ProposedConfigurationInvalid, ("detail", "see above"));
            }
        }
        catch (Exception failure) when (File.Exists(draft) && Translate(failure) is { } error)
        {
            if (error.Entry == ErrorCatalogue.ConfigurationConflict) advice = $"your edit of version {start.Version} is saved in {draft}";
            throw error.With(error.Message, $"{error.Fix}; {Escape.ForTerminal(advice)}");
        }

        if (options.IsDryRun && File.Exists(draft)) await _host.Error.WriteLineAsync(Escape.ForTerminal(advice));
        else File.Delete(draft);
    }

    private CliException? Translate(Exception failure) => failure is OperationCanceledException
        ? new CliException(ErrorCatalogue.Interrupted, failure)
        : ChangeErrors.Translate(failure, client.Context);

    /// <summary>Runs the editor and applies the draft. Returns false if the draft has errors that the operator can correct now.</summary>
    private async Task<bool> TryEditAsync(CancellationToken cancellationToken)
    {
        var exitCode = await RunEditorAsync(cancellationToken);
        var content = ByteString.CopyFrom(AtomicallyEditedFile.ReadContent(draft));
        var isUnchanged = content == ByteString.CopyFromUtf8(start.Text);
        if (isUnchanged) File.Delete(draft);
        if (exitCode != 0) throw new CliException(ErrorCatalogue.EditorFailed, ("code", exitCode));
        if (isUnchanged)
        {
            client.Context.WriteResult(() => new UnchangedEditJson(Unchanged: true), "nothing to apply: the file was not changed");
            return true;
        }

        var workflow = new ApplyWorkflow(client, options, new ConfigurationChange(content, start.Version));
        try
        {
            await workflow.RunAsync(cancellationToken);
            return true;
        }
        catch (ChangeException error)
            when (error.Error == ChangeError.Invalid && !options.IsConfirmed && Prompt.IsAvailable(client.Context))
        {
            await _host.Error.WriteLineAsync(Translate(error)?.Message);
            return false;
        }
        finally
        {
            if (workflow.IsCommitted) File.Delete(draft);
        }
    }

    // By convention the variables hold a shell command, such as "emacs -nw".
    private async Task<int> RunEditorAsync(CancellationToken cancellationToken)
    {
        var editor = ReadVariable(_host, "VISUAL") ?? ReadVariable(_host, "EDITOR") ?? "vi";
        using var process = Process.Start("/bin/sh", ["-c", $"{editor} \"$1\"", "mbr", draft]);
        await process.WaitForExitAsync(cancellationToken);
        return process.ExitCode;
    }
}
