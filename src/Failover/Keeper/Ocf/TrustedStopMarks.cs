namespace Membership.Keeper.Ocf;

/// <summary>The resources with <c>trust_stop</c> that were stopped here. Their probes may report "running" all the same.</summary>
/// <remarks>Each mark is a file, so that the next keeper has it too.</remarks>
internal sealed class TrustedStopMarks(string directory, KeeperLog log)
{
    public bool Contains(string resource) => File.Exists(GetPath(resource));

    public void Add(string resource) => Change(resource, static path => File.WriteAllBytes(path, []));

    /// <summary>Returns true if the resource had a mark.</summary>
    public bool Remove(string resource)
    {
        if (!Contains(resource)) return false;
        Change(resource, File.Delete);
        return true;
    }

    private void Change(string resource, Action<string> change)
    {
        try
        {
            change(GetPath(resource));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            log.WriteLine($"{resource}: cannot record whether it has been stopped here: {e.Message}");
        }
    }

    private string GetPath(string resource) => Path.Combine(directory, $"{resource}.stopped");
}
