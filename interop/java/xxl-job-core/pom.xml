<?xml version="1.0" encoding="UTF-8"?>
<!-- The executor of XXL-Job, unmodified; a profile for each release. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>settee.interop</groupId>
  <artifactId>xxl-job-peer</artifactId>
  <version>1</version>

  <properties>
    <maven.compiler.source>25</maven.compiler.source>
    <maven.compiler.target>25</maven.compiler.target>
    <project.build.sourceEncoding>UTF-8</project.build.sourceEncoding>
  </properties>

  <profiles>
    <profile><id>2.3.1</id><properties><xxl>2.3.1</xxl></properties></profile>
    <profile><id>2.4.2</id><properties><xxl>2.4.2</xxl></properties></profile>
    <profile><id>3.3.2</id><properties><xxl>3.3.2</xxl></properties></profile>
  </profiles>

  <dependencies>
    <dependency>
      <groupId>com.xuxueli</groupId>
      <artifactId>xxl-job-core</artifactId>
      <version>${xxl}</version>
    </dependency>
  </dependencies>

  <build>
    <directory>${project.basedir}/target/${xxl}</directory>
    <plugins>
      <plugin>
        <artifactId>maven-dependency-plugin</artifactId>
        <version>3.11.0</version>
        <executions>
          <execution>
            <phase>compile</phase>
            <goals><goal>copy-dependencies</goal></goals>
            <configuration><outputDirectory>${project.build.directory}/lib</outputDirectory></configuration>
          </execution>
        </executions>
      </plugin>
    </plugins>
  </build>
</project>
