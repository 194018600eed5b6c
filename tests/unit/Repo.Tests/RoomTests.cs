using System.Text.RegularExpressions;
using Xunit;

namespace Membership.Repo.Tests;

/// <summary>Checks the layering of the modules (one folder per feature) in the daemon and <c>mbr</c>. Each project's README lists its modules in a table, and a module may use only the modules listed below it.</summary>
public partial class RoomTests
{
    private static readonly string[] Projects = ["Daemon", "Cli"];

    public static TheoryData<string> Rooms => [.. Projects.SelectMany(static project => Listed(project).Select(room => $"{project}/{room}"))];

    [Theory]
    [MemberData(nameof(Rooms))]
    public void A_room_uses_only_rooms_below_it(string path)
    {
        var (project, room) = (path.Split('/')[0], path.Split('/')[1]);
        var rooms = Listed(project);
        var above = rooms.Take(rooms.IndexOf(room)).ToHashSet();
        var onTop = Repository.Files($"src/{project}", ".cs").Where(path => path.Count(static letter => letter == '/') == 2).Select(Path.GetFileNameWithoutExtension).Where(static name => name != "Program").ToList();   // Program.cs declares no type

        var wrong =
            from file in Repository.Files($"src/{project}/{room}", ".cs")
            let text = Repository.Read(file)
            from used in Used(project).Matches(text).Select(static found => found.Groups[1].Value).Where(above.Contains)
                .Concat(onTop.Where(name => Regex.IsMatch(text, $@"^(?! *//).*(?<![.\w""]){name}\b(?!"")", RegexOptions.Multiline)))
            select $"{file} uses {used}, which is above {room} in src/{project}/README.md. Move the shared code into the lowest module that needs it, or inject the dependency.";

        Assert.Empty(wrong);
    }

    [Fact]
    public void Every_folder_is_a_room_and_every_room_a_folder()
    {
        foreach (var project in Projects)
        {
            var folders = Repository.Files($"src/{project}", ".cs").Select(static path => path.Split('/')).Where(static parts => parts.Length > 3).Select(static parts => parts[2]).Distinct();

            Assert.Equal(folders.Order(StringComparer.Ordinal), Listed(project).Order(StringComparer.Ordinal));
        }
    }

    [Fact]
    public void A_file_says_in_which_room_it_stands()
    {
        var wrong =
            from file in Projects.SelectMany(static project => Repository.Files($"src/{project}", ".cs"))
            let named = Named().Match(Repository.Read(file))
            where named.Success && named.Groups[1].Value != $"Membership.{string.Join('.', file.Split('/')[1..^1])}"
            select $"{file} declares the namespace {named.Groups[1].Value}, which does not match its folder";

        Assert.Empty(wrong);
    }

    private static List<string> Listed(string project) => [.. Row().Matches(Repository.Read($"src/{project}/README.md")).Select(static row => row.Groups[1].Value)];

    private static Regex Used(string project) => new($@"^using Membership\.{project}\.(\w+)", RegexOptions.Multiline);

    [GeneratedRegex(@"^namespace ([\w.]+);", RegexOptions.Multiline)]
    private static partial Regex Named();

    [GeneratedRegex(@"^\| `(\w+)/` \|", RegexOptions.Multiline)]
    private static partial Regex Row();
}
