using Membership.Keeper.Processes;

namespace Membership.Keeper.Resources;

/// <summary>The folders of the resources' output pipes and log files.</summary>
internal sealed class OutputFolders(string keeperDirectory, TimeProvider time)
{
    private readonly string _logs = Path.Combine(keeperDirectory, "log");
    private readonly string _pipes = Path.Combine(keeperDirectory, "output");

    /// <summary>Returns the paths of all pipes, including those of earlier keepers.</summary>
    public string[] ListPipes(string pattern = "*") => Directory.Exists(_pipes) ? Directory.GetFiles(_pipes, pattern) : [];

    /// <summary>Opens a pipe whose content goes to the log file of a resource.</summary>
    /// <exception cref="ResourceException">The pipe cannot be created.</exception>
    public ResourceOutputPipe OpenLogged(string pipe, string resource, OutputTail? tail = null)
    {
        Create();
        var log = new RotatingResourceLog(Path.Combine(_logs, $"{resource}.log"), time);
        return new ResourceOutputPipe(Path.Combine(_pipes, pipe), log, tail);
    }

    /// <summary>Opens a pipe for the output of one command.</summary>
    /// <exception cref="ResourceException">The pipe cannot be created.</exception>
    public CommandOutputPipe OpenForCommand(string pipe)
    {
        Create();
        return new CommandOutputPipe(Path.Combine(_pipes, pipe));
    }

    private void Create()
    {
        try
        {
            Directory.CreateDirectory(_logs);
            Directory.CreateDirectory(_pipes);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new ResourceException($"cannot capture the resource's output: {e.Message}");
        }
    }
}
