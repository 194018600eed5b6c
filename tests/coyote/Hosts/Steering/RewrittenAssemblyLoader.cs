using System.Reflection;
using System.Runtime.Loader;
using Membership.Explorer;

namespace Membership.Exploration.Hosts.Steering;

/// <summary>
/// Loads a second copy of the daemon, the client library and these suites, in which all uses of the thread pool are redirected to
/// <see cref="DeterministicShims"/>.
/// </summary>
/// <remarks>
/// The assemblies are rewritten in memory while they load. The explorer therefore tests the compiled product from any build, and the
/// product needs no test hooks. The explorer and the deterministic cores are not rewritten; they are shared with the rest of the process.
/// </remarks>
internal sealed class RewrittenAssemblyLoader : AssemblyLoadContext
{
    private static readonly string[] AssemblyNames =
    [
        "membershipd", "Membership.Client", "Membership.Grpc", "Membership.Grpc.Server", "Membership.Proto", "Membership.Requests",
        "Membership.Web", "Membership.Configuration", "Membership.Exploration.Hosts",
    ];

    private static readonly Lazy<RewrittenAssemblyLoader> Loaded = new(static () => new RewrittenAssemblyLoader());

    private readonly Dictionary<string, Assembly> _assemblies = [];

    private RewrittenAssemblyLoader()
        : base("steered")
    {
    }

    /// <summary>Returns a test that runs a suite's method in the rewritten copy of this assembly.</summary>
    /// <param name="type">The class that declares the method.</param>
    /// <param name="method">The name of a static method that takes an <see cref="IExploration"/>.</param>
    public static Action<IExploration> GetSuite(Type type, string method)
    {
        Action<IExploration>? suite = null;
        return exploration => (suite ??= Loaded.Value.FindSuiteMethod(type, method))(exploration);
    }

    /// <inheritdoc/>
    protected override Assembly? Load(AssemblyName assemblyName)
    {
        if (assemblyName.Name is not { } name || !AssemblyNames.Contains(name)) return null;
        lock (_assemblies)
        {
            if (_assemblies.TryGetValue(name, out var loaded)) return loaded;
            var (code, symbols) = AssemblyRewriter.Rewrite(Path.Combine(AppContext.BaseDirectory, name + ".dll"));
            return _assemblies[name] = LoadFromStream(code, symbols);
        }
    }

    private Action<IExploration> FindSuiteMethod(Type type, string method)
    {
        // FullName is never null for a suite class.
        var rewrittenType = LoadFromAssemblyName(new AssemblyName(AssemblyNames[^1])).GetType(type.FullName!, throwOnError: true)!;
        var found = rewrittenType.GetMethod(method, BindingFlags.Static | BindingFlags.Public | BindingFlags.NonPublic)
            ?? throw new MissingMethodException(type.FullName, method);
        return found.CreateDelegate<Action<IExploration>>();
    }
}
