using System.CommandLine;
using Membership.Text;

namespace Membership.Cli.Help;

/// <summary><c>mbr man</c>: generates manual pages from the command tree. Prints one page or writes all of them to a directory.</summary>
internal static class ManCommand
{
    /// <summary>Builds <c>mbr man</c>.</summary>
    /// <param name="host">The streams and environment of the process.</param>
    /// <param name="buildCommandTree">Builds the complete command tree.</param>
    public static Command Create(CliHost host, Func<CliHost, RootCommand> buildCommandTree)
    {
        var page = new Argument<string?>("PAGE")
        {
            Description = "For example mbr, mbr-status or membershipd (default mbr).",
            Arity = ArgumentArity.ZeroOrOne,
        };
        var output =
            new Option<string?>("--out") { Description = "Write all pages to this directory, creating it if needed.", HelpName = "DIR" };
        var command = new Command(
            "man",
            "Print a manual page, or write all pages to a directory with --out. To read one: mbr man mbr-quorum | man -l -.")
            {
                page,
                output,
            };
        command.SetAction(parse =>
        {
            var pages = ManPages.RenderAll(CommandDescriptor.From(buildCommandTree(host)));
            if (parse.GetValue(output) is { } folder)
                WriteAll(host, folder, pages);
            else
                host.Out.Write(Find(pages, parse.GetValue(page) ?? "mbr"));
            return ExitCode.Ok;
        });
        return command;
    }

    private static string Find(IReadOnlyList<(string File, string Text)> pages, string pageName)
    {
        var found = pages.FirstOrDefault(page => page.File == pageName || Path.GetFileNameWithoutExtension(page.File) == pageName);
        return found.Text ?? throw new CliException(ErrorCatalogue.NoSuchManPage, ("page", pageName));
    }

    // The pages are generated files, so it is safe to overwrite those of an older version.
    private static void WriteAll(CliHost host, string folder, IReadOnlyList<(string File, string Text)> pages)
    {
        try
        {
            Directory.CreateDirectory(folder);
            foreach (var (file, text) in pages)
                File.WriteAllText(Path.Combine(folder, file), text);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw new CliException(ErrorCatalogue.CannotWriteFile, error, ("file", folder), ("detail", error.Message));
        }
        host.Out.WriteLine(Escape.ForTerminal($"wrote {pages.Count} pages to {folder}"));
    }
}
