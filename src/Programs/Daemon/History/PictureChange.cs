using Membership.Daemon.Timeline;

namespace Membership.Daemon.History;

/// <summary>The difference between two pictures of the cluster. A part that is null has not changed.</summary>
internal sealed record PictureChange
{
    /// <summary>The difference is from <see cref="ClusterPicture.Unknown"/>, so that no earlier line is needed.</summary>
    public bool Whole { get; init; }

    public bool? Quorate { get; init; }

    public IReadOnlyList<string>? Members { get; init; }

    public IReadOnlyList<string>? Absent { get; init; }

    public IReadOnlyList<string>? Standby { get; init; }

    /// <summary>The resources that have changed. One that has been removed is null.</summary>
    public Dictionary<string, ResourcePicture?>? Resources { get; init; }

    /// <param name="before">The earlier picture, or null for a whole one.</param>
    public static PictureChange Between(ClusterPicture? before, ClusterPicture after)
    {
        if (ReferenceEquals(before, after)) return new();
        var from = before ?? ClusterPicture.Unknown;
        var resources = after.Resources.Keys.Union(from.Resources.Keys)
            .Where(name => after.Resources.GetValueOrDefault(name) != from.Resources.GetValueOrDefault(name))
            .ToDictionary(static name => name, name => after.Resources.GetValueOrDefault(name));
        return new PictureChange
        {
            Whole = before is null,
            Quorate = after.IsQuorate == from.IsQuorate ? null : after.IsQuorate,
            Members = IfChanged(from.Members, after.Members),
            Absent = IfChanged(from.Absent, after.Absent),
            Standby = IfChanged(from.Standby, after.Standby),
            Resources = resources.Count > 0 ? resources : null,
        };
    }

    /// <summary>Returns the picture that results from a whole change and those after it, oldest first.</summary>
    public static ClusterPicture Apply(IEnumerable<PictureChange> changes)
    {
        Dictionary<string, ResourcePicture> resources = [];
        var picture = ClusterPicture.Unknown;
        foreach (var change in changes)
        {
            foreach (var (name, resource) in change.Resources ?? [])
            {
                if (resource is null) resources.Remove(name);
                else resources[name] = resource;
            }

            picture = new ClusterPicture(
                change.Quorate ?? picture.IsQuorate, change.Members ?? picture.Members, change.Absent ?? picture.Absent,
                change.Standby ?? picture.Standby, resources);
        }

        return picture;
    }

    private static IReadOnlyList<string>? IfChanged(IReadOnlyList<string> before, IReadOnlyList<string> after) =>
        before.SequenceEqual(after) ? null : after;
}
