using Membership.Namespaces;
using Membership.Packages.Tests.Surface;
using Mono.Cecil;
using Xunit;

namespace Membership.Packages.Tests;

/// <summary>
/// Tests binary compatibility. Every public type and member of the assemblies of each recorded release must still exist with the same name
/// and signature.
/// </summary>
public sealed class SurfaceTests
{
    /// <summary>
    /// The accepted breaking changes from replacing this project's gRPC types with the official gRPC packages, each with its reason.
    /// </summary>
    private static readonly string[] AcceptedBreakingChanges =
    [
        // This type checked for bugs in Google.Protobuf 3.25 that the current version does not have.
        "Membership.Grpc.Messages.WireCheck",
        // The official constructor has two more parameters. A program that creates CallOptions or uses its own generated stubs must be
        // recompiled.
        "System.Void Grpc.Core.CallOptions::.ctor(Grpc.Core.Metadata,System.Nullable`1<System.DateTime>,System.Threading.CancellationToken,Grpc.Core.WriteOptions)",
        // A new abstract method that subclasses must implement. Only servers derive from this class.
        "Grpc.Core.ContextPropagationToken Grpc.Core.ServerCallContext::CreatePropagationTokenCore(Grpc.Core.ContextPropagationOptions)",
    ];

    public static IEnumerable<object[]> Releases => ReleaseBaseline.Releases.Select(release => new object[] { release });

    public static IEnumerable<object[]> Released =>
        from folder in ReleaseBaseline.Releases.Select(release => $"{release}/assemblies").Prepend("assemblies")
        from name in ListAssemblies(folder)
        select new object[] { folder, name };

    [Trait("Depth", "daemons")]
    [Theory]
    [MemberData(nameof(Releases))]
    public void ApiCompat_finds_no_breaking_change_since_a_release(string release)
    {
        var (code, output, error) = ExternalCommand.Execute(
            "dotnet", ProgramsUnderTest.HangTimeout, "msbuild", ProgramsUnderTest.GetDataPath("ApiCompat.proj"), "-t:Compare", "-nologo",
            "-nodeReuse:false", $"-p:Baseline={ProgramsUnderTest.GetDataPath($"{release}/assemblies")}",
            $"-p:Current={Path.TrimEndingDirectorySeparator(AppContext.BaseDirectory)}",
            $"-p:Runtime={Path.GetDirectoryName(typeof(object).Assembly.Location)}");

        Assert.True(code == 0, output + error);
    }

    // ApiCompat does not compare default values, so this test does.
    [Theory]
    [MemberData(nameof(Releases))]
    public void Optional_parameters_keep_their_defaults(string release)
    {
        var names = ListAssemblies($"{release}/assemblies");
        var released = ListDefaults(ProgramsUnderTest.GetDataPath($"{release}/assemblies"), names);

        Assert.NotEmpty(released);
        Assert.Empty(released.Except(ListDefaults(AppContext.BaseDirectory, names)));
    }

    [Theory]
    [MemberData(nameof(Released))]
    public void Every_released_public_type_and_member_still_exists(string folder, string name)
    {
        using var resolver = new DefaultAssemblyResolver();
        resolver.AddSearchDirectory(AppContext.BaseDirectory);
        resolver.AddSearchDirectory(Path.GetDirectoryName(typeof(object).Assembly.Location));
        using var before = AssemblyDefinition.ReadAssembly(Path.Combine(AppContext.BaseDirectory, "Data", folder, $"{name}.dll"));
        using var now = AssemblyDefinition.ReadAssembly(
            Path.Combine(AppContext.BaseDirectory, $"{name}.dll"), new ReaderParameters { AssemblyResolver = resolver });
        var types = before.MainModule.GetTypes().Where(IsVisible).ToList();

        Assert.NotEmpty(types);
        Assert.Empty(types.SelectMany(type => FindBreakingChanges(type, Find(now, type.FullName))).Except(AcceptedBreakingChanges));
    }

    private static List<string> ListAssemblies(string folder) =>
        [.. Directory.GetFiles(ProgramsUnderTest.GetDataPath(folder), "*.dll").Select(file => Path.GetFileNameWithoutExtension(file))];

    // Each default is listed with the parameters that precede it, so that a longer overload may take over the defaults of a shorter one.
    private static List<string> ListDefaults(string folder, List<string> assemblies) => [.. assemblies.SelectMany(name =>
    {
        using var module = ModuleDefinition.ReadModule(Path.Combine(folder, $"{name}.dll"));
        return (
            from method in module.GetTypes().Where(IsVisible).SelectMany(type => type.Methods)
            where IsVisible(method.Attributes)
            from parameter in method.Parameters
            where parameter.IsOptional
            let leading = string.Join(", ", method.Parameters.Take(parameter.Index + 1).Select(each => each.Name))
            select $"{method.DeclaringType.FullName}.{method.Name}({leading} = {parameter.Constant ?? "default"})").ToList();
    })];

    // Returns the members of the old type that the current type lacks, and the abstract methods that subclasses must newly implement.
    private static IEnumerable<string> FindBreakingChanges(TypeDefinition before, TypeDefinition? now)
    {
        if (now is null || !IsVisible(now)) return [before.FullName];
        var methods = WithBaseTypes(now)
            .SelectMany(type => type.Methods)
            .Where(method => IsVisible(method.Attributes))
            .Select(Signature)
            .ToHashSet();
        var fields = now.Fields.Where(field => field.IsPublic).Select(DescribeField).ToHashSet();
        var known = before.Methods.Select(Signature).ToHashSet();
        return before.Methods.Where(method => IsVisible(method.Attributes) && !methods.Contains(Signature(method)))
            .Select(method => method.FullName)
            .Concat(before.Fields.Where(field => field.IsPublic && !fields.Contains(DescribeField(field))).Select(DescribeField))
            .Concat(now.Methods.Where(method => method.IsAbstract && !before.IsSealed && !known.Contains(Signature(method)))
                .Select(method => method.FullName));
    }

    private static TypeDefinition? Find(AssemblyDefinition assembly, string name) =>
        assembly.MainModule.GetTypes().FirstOrDefault(type => type.FullName == name)
        ?? assembly.MainModule.ExportedTypes.FirstOrDefault(type => type.FullName == name)?.Resolve();

    private static IEnumerable<TypeDefinition> WithBaseTypes(TypeDefinition type)
    {
        for (var at = type; at is not null; at = at.BaseType?.Resolve()) yield return at;
    }

    private static bool IsVisible(TypeDefinition type) =>
        type.IsPublic || ((type.IsNestedPublic || type.IsNestedFamily) && IsVisible(type.DeclaringType));

    private static bool IsVisible(MethodAttributes method) =>
        (method & MethodAttributes.MemberAccessMask) is MethodAttributes.Public or MethodAttributes.Family or MethodAttributes.FamORAssem;

    private static string Signature(MethodDefinition method) =>
        method.FullName.Replace($"{method.DeclaringType.FullName}::", "", StringComparison.Ordinal);

    // Includes the value of a constant, because the compiler copies it into the programs that use it.
    private static string DescribeField(FieldDefinition field) =>
        field.HasConstant ? $"{field.FullName} = {field.Constant}" : field.FullName;
}
