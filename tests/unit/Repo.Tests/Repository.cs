using System.Runtime.CompilerServices;

namespace Membership.Repo.Tests;

/// <summary>Gives tests access to the repository's sources and documents. Build output is excluded from the file lists.</summary>
internal static class Repository
{
    private static readonly string[] ExcludedFolders =
        ["bin", "obj", ".git", ".build", "artifacts", "node_modules", "TestResults", "__pycache__", ".venv"];
    private static readonly string[] TextExtensions =
    [
        ".cs", ".csproj", ".props", ".targets", ".sln", ".json", ".md", ".proto", ".sh", ".txt", ".yml", ".yaml", ".html", ".css", ".js",
        ".ts", ".py", ".service", ".conf", ".1", ".5", ".7", ".8", ".toml", ".editorconfig", ".gitignore", ".gitattributes", "",
    ];

    /// <summary>The repository's root folder, which contains Membership.sln.</summary>
    public static string Root { get; } = FindRoot();

    /// <summary>The sorted paths of all text files, relative to <see cref="Root"/> and with forward slashes.</summary>
    public static IReadOnlyList<string> TextFiles { get; } =
        [
            .. EnumerateFiles(Root)
                .Where(path => TextExtensions.Contains(Path.GetExtension(path)))
                .Select(ToRelativePath)
                .Order(StringComparer.Ordinal),
        ];

    /// <summary>The folders of the projects in <c>src</c>. No project is inside another.</summary>
    public static IReadOnlyList<string> SourceProjects { get; } =
        [.. Files("src", ".csproj").Select(static path => Path.GetDirectoryName(path)!)];

    /// <summary>Returns the folder of the project in <c>src</c> that contains a file.</summary>
    public static string GetSourceProject(string path) =>
        SourceProjects.Single(folder => path.StartsWith(folder + "/", StringComparison.Ordinal));

    /// <summary>Returns the text files under <paramref name="folder"/> that have the given extension.</summary>
    public static IEnumerable<string> Files(string folder, string extension) =>
        TextFiles.Where(
            path => path.StartsWith(folder + "/", StringComparison.Ordinal) && path.EndsWith(extension, StringComparison.Ordinal));

    /// <summary>Reads a file, given its path relative to the repository root.</summary>
    public static string Read(string path) => File.ReadAllText(Path.Combine(Root, path));

    /// <summary>Reads the lines of a file, given its path relative to the repository root.</summary>
    public static string[] ReadLines(string path) => File.ReadAllLines(Path.Combine(Root, path));

    /// <summary>Returns whether a file or folder exists at a path relative to the repository root.</summary>
    public static bool Exists(string path) => File.Exists(Path.Combine(Root, path)) || Directory.Exists(Path.Combine(Root, path));

    private static string ToRelativePath(string path) => Path.GetRelativePath(Root, path).Replace('\\', '/');

    private static IEnumerable<string> EnumerateFiles(string folder)
    {
        foreach (var file in Directory.EnumerateFiles(folder)) yield return file;
        foreach (var child in Directory.EnumerateDirectories(folder))
        {
            if (ExcludedFolders.Contains(Path.GetFileName(child)) || new DirectoryInfo(child).LinkTarget is not null) continue;
            foreach (var file in EnumerateFiles(child)) yield return file;
        }
    }

    private static string FindRoot([CallerFilePath] string thisFile = "")
    {
        for (var folder = Path.GetDirectoryName(thisFile); folder is not null; folder = Path.GetDirectoryName(folder))
        {
            if (File.Exists(Path.Combine(folder, "Membership.sln"))) return folder;
        }

        throw new DirectoryNotFoundException(
            $"Membership.sln not found in any parent folder of {thisFile}; these tests need the source tree that they were built from");
    }
}
