<doxygenlayout version="1.0">
  <navindex>
    <tab type="user" url="../cpp.html" title="Manual"/>
    <tab type="filelist" title="Headers" intro="The comment at the top of each header introduces its classes."/>
    <tab type="classlist" title="Classes"/>
    <tab type="namespacelist" title="Namespaces"/>
  </navindex>
  <class>
    <includes/>
    <detaileddescription title="Overview"/>
    <memberdecl><publictypes/><publicmethods/><publicstaticmethods/><publicattributes/><publicstaticattributes/><friends/></memberdecl>
    <memberdef><typedefs/><enums/><constructors/><functions/><related/><variables/></memberdef>
    <allmemberslink/>
  </class>
  <file>
    <detaileddescription title="Overview"/>
    <memberdecl><classes/><defines/><typedefs/><enums/><functions/><variables/></memberdecl>
    <memberdef><defines/><typedefs/><enums/><functions/><variables/></memberdef>
  </file>
</doxygenlayout>
