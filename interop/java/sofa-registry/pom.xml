<?xml version="1.0" encoding="UTF-8"?>
<!-- The jars of an unmodified SOFARegistry: its meta, data and session server for one JVM. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>settee.interop</groupId>
  <artifactId>sofa-registry</artifactId>
  <version>1</version>

  <properties>
    <project.build.sourceEncoding>UTF-8</project.build.sourceEncoding>
    <registry.version>6.3.0</registry.version>
    <target>${project.basedir}/target/${registry.version}</target>
  </properties>

  <profiles>
    <profile>
      <id>6.3.0</id>
    </profile>
  </profiles>

  <dependencies>
    <dependency>
      <groupId>com.alipay.sofa</groupId>
      <artifactId>registry-server-integration</artifactId>
      <version>${registry.version}</version>
    </dependency>
  </dependencies>

  <build>
    <directory>${target}</directory>
    <plugins>
      <plugin>
        <artifactId>maven-compiler-plugin</artifactId>
        <version>3.16.0</version>
      </plugin>
      <plugin>
        <artifactId>maven-dependency-plugin</artifactId>
        <version>3.11.0</version>
        <executions>
          <execution>
            <id>lib</id>
            <phase>compile</phase>
            <goals><goal>copy-dependencies</goal></goals>
            <configuration><outputDirectory>${target}/lib</outputDirectory></configuration>
          </execution>
        </executions>
      </plugin>
    </plugins>
  </build>
</project>
